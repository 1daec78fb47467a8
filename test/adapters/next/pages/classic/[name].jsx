import { load } from '../../load.js';

export const getStaticPaths = () => ({ paths: [], fallback: 'blocking' });

export async function getStaticProps({ params: { name } }) {
  const text = await load(name);
  if (name.startsWith('absent')) return { notFound: true };
  return { props: { text }, revalidate: name.startsWith('brief') ? 1 : 3_600 };
}

export default function Page({ text }) {
  return <p>{text}</p>;
}
