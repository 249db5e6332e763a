import { productSources } from './sources.ts';

describe('only core and the agent decide from the active state of systemd', () => {
  /** These read the state from systemd, or are a systemd. */
  const exempt = ['core', 'agent', 'systemd'];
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
    const files = productSources.filter(({ packageName }) => !exempt.includes(packageName));
    expect(files.map(({ name }) => name)).toContain('scheduler/hosts/unit-status.ts');
    const found = files.flatMap(({ name, text }) =>
      text
        .split('\n')
        .flatMap((line, i) => (decides(line) ? `${name}:${i + 1}: ${line.trim()}` : [])),
    );
    // The metrics only list the states, as values of a label.
    expect(found.filter((line) => !line.startsWith('telemetry/metrics.ts'))).toEqual([]);
  });
});
