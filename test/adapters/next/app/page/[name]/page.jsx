import { BUILT, loadOrFail } from '../../../load.js';

export const generateStaticParams = () => BUILT.map((name) => ({ name }));

export default async function Page({ params }) {
  const { name } = await params;
  return <p>{await loadOrFail(`${name}-page`, { next: { tags: [name], revalidate: 3_600 } })}</p>;
}
