const item = (textContent) => Object.assign(document.createElement('li'), { textContent });

async function ask(path, options = {}) {
  const response = await fetch(path, { signal: AbortSignal.timeout(10_000), ...options });
  if (!response.ok) throw new Error(`status ${response.status}`);
  return response.text();
}

/** Fills a list anew every second. */
async function follow(id, lines) {
  document.getElementById(id).replaceChildren(...(await lines()).map(item));
  setTimeout(follow, 1000, id, lines);
}

const answers = [];
follow('answers', async () => {
  answers.unshift(await ask('up').catch(() => 'No answer.'));
  answers.splice(5);
  return answers;
});

follow('orders', async () => {
  const orders = await ask('orders').then(JSON.parse, () => null);
  if (orders === null) return ['The database does not answer.'];
  if (orders.length === 0) return ['None yet.'];
  return orders.map(
    ({ id, product, shipped_by: machine }) =>
      `${id}. ${product}: ${machine ? `shipped by ${machine}` : 'waits for the worker'}`,
  );
});

for (const button of document.querySelectorAll('button')) {
  // The key stays until the order is confirmed, so a click after a failure does not double it.
  let key;
  button.onclick = async () => {
    const path = `orders?product=${encodeURIComponent(button.value)}`;
    key ??= crypto.getRandomValues(new Uint32Array(4)).join('-');
    const headers = { 'Idempotency-Key': key };
    const options = { method: 'POST', headers, signal: AbortSignal.timeout(60_000) };
    document.getElementById('receipt').textContent = await ask(path, options).then(
      (order) => {
        key = undefined;
        return `Thank you for ${order.trim()}.`;
      },
      () => 'The shop could not confirm your order.',
    );
  };
}
