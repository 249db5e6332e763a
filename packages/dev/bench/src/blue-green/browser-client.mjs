import { createInterface } from 'node:readline';
import { chromium } from 'playwright-core';
import { printVisit, siteHost } from '@muster/bench/blue-green/visit';

/*
 * This program loads the site in Chromium again and again, until its input ends. The line `open-tab`
 * loads it in one more tab, and `use-tab` makes that tab fetch a chunk that it has not needed yet.
 * It is JavaScript, because Playwright's types would bring those of the DOM into the package.
 */

async function load(page) {
  await page.goto(`http://${siteHost}/`);
  const [script, style] = await page.evaluate(
    `Promise.all([window.shown, getComputedStyle(document.querySelector('h1'), '::after').content])`,
  );
  if (script === undefined) throw new Error('the page lacks its script');
  if (style !== `"${script}"`) throw new Error('the page lacks its style sheet');
  return script;
}

async function main(executablePath) {
  const rules = `--host-resolver-rules=MAP ${siteHost} 127.0.0.1, MAP * ~NOTFOUND`;
  const args = ['--disable-gpu', '--disable-quic', '--no-proxy-server', rules];
  const browser = await chromium.launch({ executablePath, args });
  const kept = await browser.newPage();
  const input = createInterface({ input: process.stdin });
  input.on('close', () => void browser.close().finally(() => process.exit()));
  input.on('line', (line) => {
    if (line === 'open-tab') void printVisit(line, () => load(kept));
    if (line === 'use-tab') void printVisit(line, () => kept.evaluate('window.more()'));
  });
  const page = await browser.newPage();
  while (browser.isConnected()) await printVisit('page', () => load(page));
}

void main(process.argv[2]);
