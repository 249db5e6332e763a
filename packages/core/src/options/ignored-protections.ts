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
const ofPodman = ['User', 'NoNewPrivileges', 'ReadOnly', 'DropCapability', 'SeccompProfile'];

/** Lists the sections in which a protective option has an effect, beginning with the usual one. */
function sectionsOf(name: string, isContainer: boolean): string[] {
  if (ofFleet.includes(name)) return [fleetSection];
  return [
    ...(isContainer && ofPodman.includes(name) ? ['Container'] : []),
    ...(ofSystemd.includes(name) ? ['Service', 'Socket', 'Mount', 'Swap'] : []),
    ...(name === 'IPAddressDeny' ? ['Slice', 'Scope'] : []),
    ...(name === 'User' ? ['Volume'] : []),
  ];
}

/** Describes each protective option that has no effect, because it is misspelt or misplaced. */
export function ignoredProtections({ options }: UnitFile): string[] {
  const isContainer = options.some(({ section }) => section === 'Container');
  const protective = [...ofFleet, ...ofSystemd, ...(isContainer ? ofPodman : [])];
  // Two edits lead from a short name to other real options, as from `User` to `UserNS`.
  const long = protective.filter(({ length }) => length > 5);
  const problems = options.flatMap((option) => {
    const { section, name, value } = option;
    const isOfFleet = section === fleetSection || isMisspeltFleetSection(section);
    if (value === '' || name.startsWith('X-') || (section.startsWith('X-') && !isOfFleet))
      return [];
    if (section === fleetSection && fleetOptions.some((known) => known === name)) return [];
    const meant = closestWordWithin(name, protective, 1) ?? closestWordWithin(name, long, 2);
    if (meant === null) return [];
    const homes = sectionsOf(meant, isContainer);
    const [known] = homes[0] === fleetSection ? unknownOptionWarnings({ options: [option] }) : [];
    if (known !== undefined) return known;
    const ignored = `${name} in [${section}] has no effect`;
    if (!homes.includes(section)) return `${ignored}: write ${meant}= below a line [${homes[0]}]`;
    return name === meant ? [] : `${ignored} (did you mean ${meant}=?)`;
  });
  return unique(problems);
}
