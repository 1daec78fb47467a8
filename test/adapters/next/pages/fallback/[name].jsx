import { load } from '../../load.js';

export const getStaticPaths = () => ({ paths: [], fallback: true });

export const getStaticProps = async ({ params }) => ({ props: { text: await load(params.name) } });

export default function Page({ text = 'loading' }) {
  return <p>{text}</p>;
}
