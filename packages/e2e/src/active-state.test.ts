import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';

describe('only core and the agent decide from the active state of systemd', () => {
  const packages = resolve(__dirname, '../..');
  /** These read the state from systemd, or are a systemd. */
  const exempt = ['core', 'agent', 'systemd', 'e2e'];
  const word = String.raw`(?:active|inactive|activating|deactivating|reloading|refreshing|failed)`;
  const decisions = [
    String.raw`activeState(?: \?\? '')?\)?\s*[!=]==\s*(?:'|\w+\.activeState)`,
    String.raw`'${word}'\s*[!=]==\s*[\w.?]*activeState`,
    String.raw`(?:switch |\.(?:includes|has|test|get))\([^\n]*activeState`,
    String.raw`activeState\??\.\w+\(|\[[\w.?]*activeState\]\s*[^;\s,)]`,
    // Only systemd uses these words, so that a state under another name is found too.
    String.raw`'(?:activating|deactivating|reloading|refreshing|auto-restart)'`,
  ].map((source) => new RegExp(source));
  const decides = (line: string): boolean => decisions.some((pattern) => pattern.test(line));

  test.each([
    `if (state.activeState === 'failed') return;`,
    `return state?.activeState !== 'active';`,
    `switch (activeState) {`,
    `['inactive', 'failed'].includes(state.activeState)`,
    `/^(?:inactive|failed)$/.test(activeState)`,
    `activeState.startsWith('act')`,
    `const isStarting = now === 'activating';`,
  ])('the search finds: %s', (line) => {
    expect(decides(line)).toBe(true);
  });

  test('in the source', () => {
    const files = readdirSync(packages)
      .filter((name) => !exempt.includes(name) && !name.includes('.'))
      .flatMap((name) =>
        readdirSync(join(packages, name, 'src'), { recursive: true, encoding: 'utf8' }).map(
          (path) => join(name, 'src', path),
        ),
      )
      .filter((path) => /\.tsx?$/.test(path) && !/\.test\.ts$|\/(?:testing|contract)\//.test(path));
    expect(files).toContain('scheduler/src/hosts/unit-status.ts');
    const found = files.flatMap((path) =>
      readFileSync(join(packages, path), 'utf8')
        .split('\n')
        .flatMap((line, i) => (decides(line) ? `${path}:${i + 1}: ${line.trim()}` : [])),
    );
    // The metrics only list the states, as values of a label.
    expect(found.filter((line) => !line.startsWith('daemon/src/telemetry/metrics.ts'))).toEqual([]);
  });
});
