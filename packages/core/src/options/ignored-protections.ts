import { closestWordWithin } from '../text/suggestions.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { backupOptionNames } from './backup.ts';
import { fleetSection, isMisspeltFleetSection, unique } from './option-values.ts';
import { fleetOptions, unknownOptionWarnings } from './requirements.ts';

/** These options keep data, keep others out, or keep a job from running twice. */
const ofFleet: readonly string[] = [
  ...backupOptionNames,
  ...'Sticky DiskMax Once OnPartition Check RouteAuth RouteAllow PublicPorts'.split(' '),
];
const ofSystemd = [
  'User DynamicUser NoNewPrivileges CapabilityBoundingSet SystemCallFilter IPAddressDeny',
  'ProtectSystem ProtectHome ReadOnlyPaths InaccessiblePaths RestrictAddressFamilies',
  'PrivateTmp PrivateDevices PrivateNetwork',
].flatMap((line) => line.split(' '));
const protective = [...ofFleet, ...ofSystemd];
/** Two edits lead from a short name to other real options, as from `User` to `UserNS`. */
const long = protective.filter(({ length }) => length > 5);

/** Describes each protective option that has no effect, because it is misspelt or misplaced. */
export function ignoredProtections({ options }: UnitFile): string[] {
  const problems = options.flatMap((option) => {
    const { section, name, value } = option;
    const isOfFleet = section === fleetSection || isMisspeltFleetSection(section);
    if (value === '' || name.startsWith('X-') || (section.startsWith('X-') && !isOfFleet))
      return [];
    if (section === fleetSection && fleetOptions.some((known) => known === name)) return [];
    const meant = closestWordWithin(name, protective, 1) ?? closestWordWithin(name, long, 2);
    if (meant === null) return [];
    const home = ofFleet.includes(meant) ? fleetSection : 'Service';
    // Sockets, mounts and containers have such options too.
    const runsPrograms = !isOfFleet && !/^(?:Unit|Install|Timer|Path)$/.test(section);
    if (home === 'Service' && name === meant && runsPrograms) return [];
    const [known] = home === fleetSection ? unknownOptionWarnings({ options: [option] }) : [];
    return known ?? `${name} in [${section}] has no effect: write ${meant}= below a line [${home}]`;
  });
  return unique(problems);
}
