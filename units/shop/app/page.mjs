const escape = (text) => String(text).replace(/[&<>"]/g, (sign) => `&#${sign.charCodeAt(0)};`);

const card = ({ name, price, color }) => `
  <article>
    <div class="jar" style="background: ${escape(color)}"></div>
    <h3>${escape(name)}</h3>
    <button value="${escape(name)}">Buy for €${escape(price)}</button>
  </article>`;

export const page = ({ title, products }, server) => `<!doctype html>
<html lang="en">
<meta name="viewport" content="width=device-width">
<title>${escape(title)}</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="assets/style.ec67e1e5.css">
<script type="module" src="assets/browser.3d46a3ba.mjs"></script>
<h1>${escape(title)}</h1>
<p>This page is from ${escape(server)}.</p>
<main>${products.map(card).join('')}</main>
<p id="receipt" role="status"></p>
<aside>
  <section><h2>Latest orders</h2><ul id="orders"></ul></section>
  <section><h2>Who answers</h2><ul id="answers"></ul></section>
</aside>
`;
