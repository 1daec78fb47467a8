import { BUILT, loadOrFail } from '../../load.js';

export const getStaticPaths = () => ({
  paths: [...BUILT, 'unpublished'].map((name) => ({ params: { name } })),
  fallback: 'blocking',
});

export async function getStaticProps({ params: { name } }) {
  const text = await loadOrFail(`${name}-props`);
  if (name === 'unpublished' && process.env.NEXT_PHASE === 'phase-production-build') return { notFound: true };
  return { props: { text }, revalidate: 3_600 };
}

export default function Page({ text }) {
  return <p>{text}</p>;
}
