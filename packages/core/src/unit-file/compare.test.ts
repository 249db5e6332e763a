import { changedOptions, needsRestart } from './compare.ts';
import { parseUnitFile } from './parser.ts';

const unit = '[Unit]\nAfter=db.service\n';
const service = '[Service]\nTimeoutSec=5\nTimeoutStopSec=9\n';
const before = parseUnitFile(unit + service);

describe('a change of a unit file', () => {
  it.each([
    ['nothing', unit + service, false],
    ['Description=', `${unit}Description=Shop\n${service}`, false],
    ['Documentation=', `${unit}Documentation=man:shop\n${service}`, false],
    ['[Install]', `${unit}${service}[Install]\nWantedBy=shop.target\n`, false],
    ['[X-Fleet]', `${unit}${service}[X-Fleet]\nConflicts=db*\n`, false],
    ['the order of sections', service + unit, false],
    ['OnPartition=', `${unit}${service}[X-Fleet]\nOnPartition=stop\n`, true],
    ['Conflicts= of systemd', `${unit}Conflicts=db.service\n${service}`, true],
    ['a removed option', service, true],
    ['an empty assignment', `${unit}${service}Environment=\n`, true],
    ['the order of options', `${unit}[Service]\nTimeoutStopSec=9\nTimeoutSec=5\n`, true],
  ])('is judged by what differs: %s', (_, text, expected) => {
    const after = parseUnitFile(text);
    expect(needsRestart(before, after)).toBe(expected);
    expect(changedOptions(before, after).some((each) => each.needsRestart)).toBe(expected);
  });

  it('is listed with the values before and after', () => {
    const after = parseUnitFile(`[Unit]\nDescription=Shop\n${service}TimeoutSec=7\n`);
    expect(changedOptions(before, after)).toEqual([
      { section: 'Unit', name: 'Description', before: [], after: ['Shop'], needsRestart: false },
      {
        section: 'Service',
        name: 'TimeoutSec',
        before: ['5'],
        after: ['5', '7'],
        needsRestart: true,
      },
      { section: 'Unit', name: 'After', before: ['db.service'], after: [], needsRestart: true },
    ]);
  });
});
