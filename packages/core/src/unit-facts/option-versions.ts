import type { VersionedFeature } from '../model/feature-versions.ts';
import type { UnitFacts } from './unit-facts.ts';

type OptionVersion = { readonly feature: VersionedFeature } & (
  | {
      /** Any line with one of these names needs the feature. This is the form for a new option. */
      readonly options: readonly string[];
    }
  | {
      /** For a feature that depends on values: says what the unit has, or returns nothing. */
      readonly describe: (facts: UnitFacts, text: string) => string | false | null | undefined;
    }
);

/** The feature that each unit option needs. A musterd without it would ignore the option. */
const optionVersions: readonly OptionVersion[] = [
  {
    feature: 'laterConfinedLines',
    describe: ({ laterConfinedLine: line }) => line && `is sandboxed and has ${line}`,
  },
  {
    feature: 'confinedTarget',
    describe: (_, text) =>
      isConfined(text) &&
      !/^\[(?:Service|Timer|Socket)\]$/m.test(text) &&
      'keeps a sandboxed project together',
  },
  { feature: 'sticky', describe: (facts) => facts.isSticky && 'has Sticky=yes' },
  { feature: 'files', describe: (facts) => facts.bundles.length > 0 && 'brings files' },
  {
    feature: 'assets',
    describe: (facts, text) =>
      text.includes('\nAssets=') && facts.requirements.files?.hasAssets && 'has Assets=',
  },
  {
    feature: 'routes',
    describe: ({ routing }) => routing.routingOption && `has ${routing.routingOption}`,
  },
  {
    feature: 'routeSettings',
    describe: ({ routeSettingsOption: option }) => option && `has ${option}=`,
  },
  {
    feature: 'wildcardRoutes',
    // A template's routes with `%i` are only in its text.
    describe: ({ routing }, text) =>
      (/^Route=.*\*/m.test(text) || routing.routes?.some(({ host }) => host.includes('*'))) &&
      'has a wildcard in Route=',
  },
  { feature: 'blueGreen', describe: (facts) => facts.isBlueGreen && 'has Strategy=blue-green' },
  { feature: 'firewall', options: ['PublicPorts'] },
  { feature: 'pinnedImages', options: ['PinnedImage'] },
  { feature: 'routeReuse', options: ['RouteReuse'] },
  {
    feature: 'postReuse',
    describe: (_, text) => /^RouteReuse="?all"?$/m.test(text) && 'has RouteReuse=all',
  },
  { feature: 'errorLimit', options: ['RouteErrorLimit'] },
  { feature: 'routeAlert', options: ['RouteAlert'] },
  { feature: 'routeOnly', options: ['RouteOnly'] },
  { feature: 'unitData', options: ['Backup', 'DiskMax'] },
  { feature: 'backupExclude', options: ['BackupExclude'] },
  {
    feature: 'confinedBackups',
    describe: (_, text) => {
      const option = isConfined(text) && /^(Backup\w*|RestoreCommand)=/m.exec(text)?.[1];
      return option && `is sandboxed and has ${option}=`;
    },
  },
  {
    feature: 'confinedCpuReservation',
    describe: (_, text) =>
      /^CPUReservation=/m.test(text) &&
      isConfined(text) &&
      'is sandboxed, and lacks CPUQuota= or has CPUReservation=',
  },
  { feature: 'generatedSecrets', options: ['GenerateSecret'] },
  {
    feature: 'sshKeys',
    describe: (_, text) => /^GenerateSecret=.*\{sshkey\}/m.test(text) && 'generates an ssh key',
  },
  {
    feature: 'syncTokens',
    describe: (_, text) =>
      /^ExecStart=\S*musterctl sync .*--token-file/m.test(text) && 'syncs with a token',
  },
  { feature: 'checks', describe: ({ checksOption: option }) => option && `has ${option}=` },
];

/** Each command of musterctl loads this module, so it does not import the parsers of unit files. */
function isConfined(text: string): boolean {
  return text.includes('\nConfined=');
}

function findOption(text: string, options: readonly string[]): string | undefined {
  return options.find(
    (option) => text.includes(option) && new RegExp(`^[ \\t]*${option}\\s*=`, 'm').test(text),
  );
}

/**
 * Returns the features that a unit file needs, each with a phrase such as "has Backup=".
 * @param text - normalised, as it is stored
 */
export function featuresOfUnitFile(
  facts: UnitFacts,
  text: string,
): { feature: VersionedFeature; phrase: string }[] {
  return optionVersions.flatMap(({ feature, ...row }) => {
    const option = 'options' in row && findOption(text, row.options);
    const phrase = 'describe' in row ? row.describe(facts, text) : option && `has ${option}=`;
    return phrase ? { feature, phrase } : [];
  });
}

/**
 * Returns the options in a unit file that an older musterd would ignore, each with the feature that
 * it needs. The client uses this before it sends the file, so `text` need not be normalised. It only
 * searches for the names in the rows with `options`. The rows with `describe` depend on a value or
 * on the parsed file, and only `featuresOfUnitFile` evaluates them.
 */
export function versionedOptionsIn(text: string): { feature: VersionedFeature; option: string }[] {
  return optionVersions.flatMap(({ feature, ...row }) => {
    const option = 'options' in row && findOption(text, row.options);
    return option ? { feature, option } : [];
  });
}
