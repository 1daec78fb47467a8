import { cached } from '../../../cached.js';

export const generateStaticParams = () => [{ name: 'built' }];

export default async function Page({ params }) {
  return <p>{await cached((await params).name.replace('_twin', ''))}</p>;
}
