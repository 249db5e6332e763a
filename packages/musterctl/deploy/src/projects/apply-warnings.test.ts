import type { ApiClient } from '@muster/client/client';
import { printUnkeptVolumeWarnings } from '@muster/cli-base/output/volume-warnings';
import { droppedRequestsWarning } from './apply-project.ts';
import { projectRequestFlags } from './project-options.ts';

test('--share does not imply --force', () => {
  const share = ['volume:data', 'container:db'];
  expect(projectRequestFlags({ output: 'text', share })).not.toHaveProperty('force');
});

describe('the warning about open requests', () => {
  const events: ApiClient['events'] = async function* () {
    for (const unit of ['web.service', 'other.service']) {
      const event = {
        id: '6',
        revision: 6,
        time: 1,
        type: 'requests-cut',
        unit,
        text: '',
        index: 0,
        machine: 'm1',
        by: null,
        reason: null,
        details: { changed: [], from: null, to: null },
      } as const;
      yield { type: 'event', id: event.id, event };
    }
  };

  test("names the apply's units, and does not claim that the requests have failed", async () => {
    expect(await droppedRequestsWarning({ events }, new Set(['web.service']), 5)).toMatch(
      /^warning: web.service: requests were still open at the stop, and failed unless the program finished them; /,
    );
  });

  test('is left out for other units', async () => {
    expect(await droppedRequestsWarning({ events }, new Set(['db.service']), 5)).toBeNull();
  });
});

describe('the warning about a VOLUME without a mount', () => {
  const problem = (code: string, unit: string) => ({
    code,
    key: unit,
    title: unit,
    why: '',
    unitCount: 1,
    machines: [],
    since: null,
    remedy: 'Mount it.',
    units: [unit],
  });
  const causes = [
    problem('volume-not-kept', 'db.service'),
    problem('volume-not-kept', 'other.service'),
    problem('unit-failed', 'db.service'),
  ];

  test.each([
    ['[Container]', true, ['warning: db.service. Mount it.']],
    ['[Container]', false, []],
    ['[Service]', true, []],
  ])('for a %s, if the problems can be read: %s', async (file, isReadable, expected) => {
    const lines: string[] = [];
    const terminal = { printError: (line: string) => void lines.push(line) };
    const problems = async () => {
      if (!isReadable) throw new Error('no answer');
      return { revision: 1, total: 3, causes, notSetUp: [] };
    };
    await printUnkeptVolumeWarnings(terminal, { problems }, [{ name: 'db.service', file }]);
    expect(lines).toEqual(expected);
  });
});
