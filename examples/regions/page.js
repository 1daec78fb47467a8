/** The price list as HTML. It reloads itself, so that changes from the other region show. */
const row = ({ id, price, isCached }) => `<tr>
  <th>${id}</th><td>$${price}</td><td class="${isCached ? 'cached' : 'loaded'}">${isCached ? 'cached' : 'loaded'}</td>
  <td><form method="post" action="/products/${id}/raise"><button>Raise</button></form></td>
</tr>`;

export const renderPage = (region, products) => `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="refresh" content="2">
<title>${region}</title>
<style>
  :root { color-scheme: light dark; font: 1rem system-ui, sans-serif; }
  body { max-width: 24rem; margin: 1rem auto; padding: 0 1rem; }
  table { width: 100%; table-layout: fixed; border-spacing: 0 0.6rem; text-align: left; }
  .cached { color: #2a8a4a; }
  .loaded { color: #c26a00; }
</style>
<h2>${region}</h2>
<table>${products.map(row).join('')}</table>
</html>`;
