/** The shop's only page. */

const STYLE = `
  :root { color-scheme: light dark; font: 16px/1.5 system-ui, sans-serif }
  body { max-width: 60rem; margin: 2.5rem auto; padding: 0 1rem }
  h1, h2, p { margin: 0 }
  h2 { font-size: 1.1rem }
  p { color: GrayText }
  main { display: grid; grid-template-columns: repeat(auto-fit, minmax(17rem, 1fr)); gap: 1rem; margin: 1rem 0 }
  section { border: 1px solid #8885; border-radius: .6rem; padding: 1rem }
  .row { display: flex; flex-wrap: wrap; align-items: center; gap: .6rem; margin: .5rem 0 }
  .row > :first-child { flex: 1 }
  .cached, .loaded { border-radius: 1rem; padding: .1rem .6rem; font-size: .8rem }
  .cached { background: #2a63 }
  .loaded { background: #f904 }
  button, input { font: inherit; padding: .2rem .7rem; border: 1px solid #8888; border-radius: .4rem }
  button:enabled { cursor: pointer }`;

const escaped = (text) => text.replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`);

export function renderPage({ port, user, limit, lists }) {
  return `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>Shop on Henge</title>
<style>${STYLE}</style>
<header class="row">
  <h1>Shop on Henge</h1>
  ${user === undefined ? LOGIN : renderLogout(user)}
</header>
<p>Instance on port ${port}. You have ${limit.remaining} of ${limit.limit} requests left, on all instances together.</p>
<main>${lists.map((list) => renderList(list, user !== undefined)).join('')}</main>
<form class="row" method="post" action="/reload">
  <p>${user === undefined ? 'Log in and raise' : 'Raise'} a price: only the lists with that product are loaded again.</p>
  <button>Invalidate all lists</button>
</form>`;
}

const LOGIN = `<form class="row" method="post" action="/login">
    <input name="name" aria-label="Your name" placeholder="Your name" maxlength="40" required><button>Log in</button>
  </form>`;

const renderLogout = (user) => `<form class="row" method="post" action="/logout">
    <span>Hello, ${escaped(user)}</span><button>Log out</button>
  </form>`;

function renderList({ category, products, isCached }, mayEdit) {
  const badge = isCached
    ? '<span class="cached">from the cache</span>'
    : '<span class="loaded">from the database</span>';
  const rows = products.map(
    ({ id, name, cents }) => `<form class="row" method="post" action="/products/${id}/raise">
      <span>${name}</span><span>$${(cents / 100).toFixed(2)}</span>
      <button aria-label="Raise the price of ${name}" ${mayEdit ? '' : 'disabled'}>+ $0.50</button>
    </form>`,
  );
  return `<section><div class="row"><h2>${category}</h2>${badge}</div>${rows.join('')}</section>`;
}
