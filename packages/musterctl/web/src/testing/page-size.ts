/** Returns the bytes that `musterctl web` sends for all files of the page. */
export async function pageBytes(link: string): Promise<number> {
  let total = 0;
  for (const path of ['/', '/page.js', '/page.css', '/well.svg', '/wrong.svg']) {
    const answer = await fetch(new URL(path, link), { headers: { 'Accept-Encoding': 'gzip' } });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${path}: ${text}`);
    total += Number(answer.headers.get('content-length') ?? NaN);
  }
  return total;
}
