import type { Option } from 'commander';
import type { ApiClient } from '@muster/client/client';
import { accessRoles } from '@muster/core/model/access';
import { clusterSettingEntries } from '@muster/core/model/cluster-settings';
import { desiredStates } from '@muster/core/model/unit';
import { isDown } from '@muster/core/status/activity';
import { escapeControls } from '@muster/core/text/printable';
import { pluralize } from '@muster/core/text/quantities';
import { parseUnitName } from '@muster/core/unit-file/unit-name';
import type { AbsentMachineBody, MachineBody, UnitBody } from '@muster/protocol/bodies';
import { eventTypes } from '@muster/protocol/schemas/event';
import { matchesMachine } from '@muster/cli-base/connection/find-machine';
import { savedClusterNames } from '@muster/cli-base/connection/logins';
import { commonUnitStates } from '../lists/list-filters.ts';
import type { CompletionPosition } from './cursor-context.ts';

/** The output formats of journalctl. @see journalctl(1), --output */
const journalFormats = (
  'short short-full short-iso short-iso-precise short-precise short-monotonic short-delta ' +
  'short-unix verbose export json json-pretty json-sse json-seq cat with-unit'
).split(' ');

export interface Completion {
  readonly value: string;
  /** A short description; '' for none. */
  readonly about: string;
}

/** The position of the cursor, and a client for the sources that ask the cluster. */
export type CompletionRequest = CompletionPosition & { readonly connect: () => ApiClient };

/** A source of candidates. A string stands for files, which the shell finds itself. */
export type CompletionSource =
  'file' | 'unit file' | ((request: CompletionRequest) => Promise<readonly Completion[]>);

const machines = machinesThat(() => true);
const settingChoices = clusterSettingEntries.flatMap(([name, setting]) =>
  'values' in setting ? setting.values.map((value) => `${name}=${value}`) : [],
);

/**
 * Maps each option to its completions. The key is the long option, prefixed with the verb if verbs
 * differ. Other options take a file if their value is named `<file>`, and otherwise free text.
 */
const valueSources: Readonly<Record<string, CompletionSource>> = {
  '--machine': machines,
  'data restore --to': machines,
  'data restore --from': units(isPinned),
  'data list --from': units(isPinned),
  'data get --from': units(isPinned),
  '--project': projects,
  '--as-deployer': projects,
  '--unit': units(isPlaced),
  '--metadata': metadataPairs,
  'preview enable --machines': metadataPairs,
  'limits set --machines': metadataPairs,
  '--type': words(eventTypes),
  'journal --output': words(journalFormats),
  '--priority': words('emerg alert crit err warning notice info debug'.split(' ')),
  'list-machines --state': words(['present', 'cordoned', 'away', 'absent']),
  'list-unit-files --state': words(desiredStates),
  'list-units --state': words(commonUnitStates),
  '--group': updateGroups,
  '--cluster': logins,
  '--directory': 'file',
  '--save': 'file',
  '--dockerfile': 'file',
};

/** Returns the source of candidates for an option's value, or undefined if it is free text. */
export function optionCompletionSource(
  verb: string,
  { long = '', flags }: Option,
): CompletionSource | undefined {
  return flags.endsWith('<file>')
    ? 'file'
    : (valueSources[`${verb} ${long}`] ?? valueSources[long]);
}

/**
 * The sources for the operands of each verb, in order. The last one applies to all further
 * operands.
 */
export const operandCompletionSources: Readonly<
  Record<string, readonly (readonly CompletionSource[])[]>
> = {
  submit: [['unit file']],
  load: [['unit file', instances, units(isIdle)]],
  start: [['unit file', instances, stoppedUnits]],
  stop: [[units(({ desiredState }) => desiredState === 'launched')]],
  unload: [[units(({ desiredState }) => desiredState !== 'inactive')]],
  restart: [[units(({ desiredState }) => desiredState === 'launched')]],
  scale: [['unit file', units(({ name }) => parseUnitName(name).isTemplate)], []],
  destroy: [[units(() => true)]],
  setup: [[]],
  new: [[], []],
  plan: [['file']],
  apply: [['file']],
  unfollow: [[projects]],
  'rollout show': [[projects]],
  'rollout history': [[projects]],
  'rollout retry': [[projects, units(({ project }) => project === undefined)], []],
  'rollout log': [[projects]],
  'rollout wait': [[projects], []],
  'rollout undo': [[projects], [revisions]],
  cat: [[units(() => true)]],
  status: [[units(isPlaced), projects]],
  explain: [[units(() => true)]],
  journal: [[units(isPlaced), projects]],
  events: [[units(() => true), projects]],
  top: [[units(isPlaced), projects]],
  'list-units': [[units(isPlaced), projects]],
  exec: [[units(isPlaced)], []],
  run: [[units(isPlaced)], []],
  'port-forward': [[units(isPlaced)], []],
  'list-unit-files': [[units(() => true)]],
  'list-timers': [[units(({ name }) => name.endsWith('.timer'))]],
  cordon: [[machinesThat(({ cordon }) => cordon === null)]],
  uncordon: [[machinesThat(({ cordon, task }) => cordon !== null || task !== null)]],
  drain: [[machinesThat(({ task }) => task === null)]],
  move: [[units((unit) => isPlaced(unit) || isPinned(unit))], [machines]],
  'data list': [[units(isPinned)]],
  'data cancel': [[units(isPinned)]],
  'data get': [[units(isPinned)], []],
  'data accept': [[units(isPinned)]],
  'data repair': [[units(isPinned)]],
  'data undo': [[units(isPinned)]],
  'data use-copy': [[units(isPinned)], []],
  'data remove-copy': [[units(isPinned)], []],
  'data backup': [[units(isPinned)]],
  'data restore': [[units(isPinned)]],
  reboot: [[machines]],
  disk: [[machines]],
  sync: [['file']],
  backup: [['file']],
  'backup-storage set': [['file']],
  restore: [['file']],
  'set-address': [[]],
  accept: [[keptUnits]],
  'updates set': [
    [
      words([
        'slots=',
        'zone=',
        'window=',
        'settle=',
        'install=',
        'soak=',
        'rollback=',
        'release=',
      ]),
    ],
  ],
  'updates start': [[updateGroups]],
  'updates accept': [[updateGroups]],
  'updates abandon': [[updateGroups]],
  'updates undo': [[updateGroups]],
  'updates skip': [[pendingPackages]],
  'updates unskip': [[skippedPackages]],
  'updates pause': [[updateGroups]],
  'updates resume': [[updateGroups]],
  'updates off': [[updateGroups]],
  'machine forget': [[absentMachines(() => true)]],
  'brake release': [[absentMachines(({ isHeldBack }) => isHeldBack)]],
  'cluster set': [[words(settingChoices)]],
  'metadata set': [[machines], [metadataKeys('=')]],
  'metadata remove': [[machines], [metadataKeys('')]],
  ssh: [[machines, units(isPlaced)]],
  'credential set': [[credentials], ['file']],
  'credential undo': [[credentials]],
  'credential discard': [[credentials]],
  'credential remove': [[credentials]],
  'env list': [[projects]],
  'env set': [[projects], []],
  'env unset': [[projects], []],
  'env import': [[projects], ['file']],
  'token create': [[words(accessRoles)], []],
  'limits set': [[projects]],
  'preview enable': [[projects]],
  'preview remove': [[projects]],
  'limits remove': [[]],
  'token revoke': [[]],
  'certificate revoke': [[]],
  login: [[], []],
  join: [[], []],
  context: [[logins]],
  'fd-forward': [['file']],
  verify: [['unit file']],
};

async function logins(): Promise<readonly Completion[]> {
  return savedClusterNames(process.env).map((value) => ({ value, about: '' }));
}

function units(isWanted: (unit: UnitBody) => boolean): CompletionSource {
  return async ({ connect }) => (await connect().units()).filter(isWanted).map(unitCandidate);
}

/** Checks for an inactive unit. Templates are excluded, because only instances can be started. */
function isIdle({ name, desiredState }: UnitBody): boolean {
  return desiredState === 'inactive' && !parseUnitName(name).isTemplate;
}

function isPinned({ home }: UnitBody): boolean {
  return home !== undefined;
}

function isPlaced({ machines: places }: UnitBody): boolean {
  return places.length > 0;
}

/** Returns the units that `start` can change. These include launched units that are down. */
async function stoppedUnits({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  const [all, states] = await Promise.all([connect().units(), connect().states()]);
  const down = new Set(states.filter(isDown).map(({ unit }) => unit));
  const isStopped = (unit: UnitBody): boolean =>
    isIdle(unit) || unit.desiredState === 'loaded' || down.has(unit.name);
  return all.filter(isStopped).map(unitCandidate);
}

/** Returns the names of templates up to the `@`, so that the user can add an instance. */
async function instances({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  const templates = (await connect().units()).filter(({ name }) => parseUnitName(name).isTemplate);
  return templates.map(({ name }) => ({
    value: name.slice(0, name.indexOf('@') + 1),
    about: 'template',
  }));
}

function unitCandidate({ name, desiredState, isGlobal }: UnitBody): Completion {
  if (parseUnitName(name).isTemplate) return { value: name, about: 'template' };
  return { value: name, about: isGlobal ? `${desiredState}, global` : desiredState };
}

async function pendingPackages({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  const changes = (await connect().updates()).machines.flatMap(
    ({ packages }) => packages?.changes ?? [],
  );
  const versions = new Map(changes.map(({ name, source = name, to }) => [source, to]));
  return [...versions].map(([value, about]) => ({ value, about }));
}

async function skippedPackages({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  const { packageRollouts = [] } = await connect().updates();
  const all = packageRollouts.flatMap(({ skipped = [] }) => skipped);
  const versions = new Map(all.map(({ source, version }) => [source, version]));
  return [...versions].map(([value, about]) => ({ value, about }));
}

async function updateGroups({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  return (await connect().updates()).groups.map(({ name, paused }) => ({
    value: name,
    about: paused === null ? 'on' : 'paused',
  }));
}

async function credentials({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  return (await connect().credentials()).credentials.map(({ name, units: users }) => ({
    value: name,
    about: pluralize(users.length, 'unit'),
  }));
}

async function projects({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  return (await connect().projects()).projects.map(({ project, number, state }) => ({
    value: project,
    about: `revision ${number}, ${state}`,
  }));
}

async function revisions({ connect, operands }: CompletionRequest): Promise<readonly Completion[]> {
  const [project = ''] = operands;
  return (await connect().revisions(project)).revisions.map(({ number, state, subject }) => ({
    value: String(number),
    about: subject === null ? state : `${state}, ${escapeControls(subject)}`,
  }));
}

/**
 * Completes machines by host name, or by id if the name is not unique. Once the user has typed
 * something, addresses and ids are offered as well.
 */
function machinesThat(isWanted: (machine: MachineBody) => boolean): CompletionSource {
  return async ({ connect, typed }) => {
    const all = (await connect().machines()).filter(isWanted);
    return all.flatMap(({ id, hostname, address }) => {
      const isUnique = all.filter((other) => other.hostname === hostname).length === 1;
      const about = [hostname, ...(address === null ? [] : [address])].join(', ');
      return [
        ...(isUnique ? [{ value: hostname, about: address ?? `${id.slice(0, 8)}...` }] : []),
        ...(address === null || typed === '' ? [] : [{ value: address, about: hostname }]),
        ...(isUnique && typed === '' ? [] : [{ value: id, about }]),
      ];
    });
  };
}

function absentMachines(isWanted: (machine: AbsentMachineBody) => boolean): CompletionSource {
  return async ({ connect }) =>
    (await connect().allMachines()).absent
      .filter(isWanted)
      .map(({ id, units }) => ({ value: id, about: `down, ${pluralize(units, 'unit')}` }));
}

function metadataKeys(ending: string): CompletionSource {
  return async ({ connect, operands: [named = ''] }) => {
    const machine = (await connect().machines()).find((each) => matchesMachine(each, named));
    const metadata = Object.entries(machine?.metadata ?? {});
    return metadata
      .map(([key, value]) => ({ value: `${key}${ending}`, about: value }))
      .sort((a, b) => (a.value < b.value ? -1 : 1));
  };
}

/** Returns the metadata of all machines as `key=value`. */
async function metadataPairs({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  const all = (await connect().machines()).flatMap(({ metadata }) => Object.entries(metadata));
  const pairs = new Set(all.map(([key, value]) => `${key}=${value}`));
  return [...pairs].sort().map((value) => ({ value, about: '' }));
}

function words(values: readonly string[]): CompletionSource {
  return async () => values.map((value) => ({ value, about: '' }));
}

async function keptUnits({ connect }: CompletionRequest): Promise<readonly Completion[]> {
  const kept = (await connect().states()).filter((state) => state.kept !== undefined);
  return [...new Set(kept.map(({ unit }) => unit))].map((value) => ({ value, about: '' }));
}
