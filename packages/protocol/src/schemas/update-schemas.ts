import * as Type from '@sinclair/typebox';
import {
  installScopes,
  packageStates,
  undoStages,
  undoStates,
} from '@muster/core/model/package-updates';
import { machine, origin, reason, revision, snapshotResponse } from './common-responses.ts';
import {
  enumOf,
  namedObject,
  namedRequest,
  nullable,
  nullableString,
  objectList,
  optionalBoolean,
  optionalList,
  optionalObject,
  optionalString,
  strictObject,
  stringList,
  uint,
} from './schema.ts';

/** The schemas for reboots, and for the groups of machines that reboot for OS updates. */

const outdatedResponse = optionalObject(
  'What still runs a program or library that was replaced on its machine.',
  {
    units: objectList('Sorted by name.', {
      name: Type.String({ description: 'A unit, or the template of one or more instances.' }),
      machines: Type.Array(machine),
      file: Type.String({ description: 'One of the replaced files.' }),
      command: nullableString('The shell command that restarts it. null: it is a job.'),
      note: nullableString('What to heed if `command` is not a rolling restart.'),
    }),
    incomplete: objectList('The machines whose units may be missing from the list.', {
      machine,
      omitted: uint({ description: 'How many more it has found than it reports.' }),
      error: nullableString('Why it could not examine all its units.'),
    }),
  },
);

const keyRules = {
  pattern: '^[A-Za-z0-9_.-]{1,128}$',
  fault: () => 'must be 1 to 128 letters, digits, dots, dashes and underscores',
};

export const updateGroupName = Type.String({
  description: 'The value of the metadata `update-group`, or `default` for machines without it.',
  ...keyRules,
});

const settings = {
  slots: uint({
    minimum: 1,
    maximum: 1000,
    description: 'How many machines may be out of service at once.',
  }),
  zone: nullable(Type.String(keyRules), {
    description: 'A metadata key. Machines that are out of service together have the same value.',
  }),
  window: nullable(
    Type.String({ maxLength: 200, fault: () => 'must be a text of up to 200 characters' }),
    {
      description: 'Such as `Sat 02:00/4h Europe/Berlin`. null: at any time.',
    },
  ),
  settleMs: uint({ description: 'How long a machine must stay healthy after its reboot.' }),
};

const packageSettings = {
  install: nullable(enumOf(installScopes), {
    description: 'Which updates of apt packages muster installs. null: none.',
  }),
  soakMs: uint({ description: 'How long the first machine serves with new packages, alone.' }),
  rollback: optionalBoolean('Whether a machine rolls back a failed update.'),
  leavesBootLoader: optionalBoolean(
    'With `rollback`: machines add no boot entry, as with `rollback=packages`.',
  ),
  release: Type.Optional(
    nullable(
      Type.String({
        pattern: '^[a-z][a-z0-9._-]{0,63}$',
        fault: () => 'must be a codename, such as forky',
      }),
      { description: 'The release of the system to which the machines may upgrade. null: none.' },
    ),
  ),
  upgrade: Type.Optional(
    strictObject(
      { isForced: optionalBoolean('This includes machines that could not roll it back.') },
      { description: 'With `release`: the machines change their apt sources to that release.' },
    ),
  ),
};

export const updateGroupPatch = strictObject(
  {
    ...Type.Partial(Type.Object({ ...settings, ...packageSettings })).properties,
    isPaused: optionalBoolean(
      'Pauses or resumes the updates. Alone, it does not create the group.',
    ),
  },
  { title: 'UpdateGroupPatch', description: 'Omitted fields stay unchanged.' },
);

const group = namedObject('UpdateGroup', {
  name: updateGroupName,
  ...settings,
  isOpen: Type.Boolean({ description: 'Whether the window is open now.' }),
  windowState: Type.String({ description: 'Such as `open until Sat 06:00 (Europe/Berlin)`.' }),
  paused: nullable(origin),
  origin,
});

export const updateGroupResponse = namedObject('UpdateGroupWritten', {
  revision,
  group: nullable(group, { description: 'null: its updates are off.' }),
});

const packageAction = enumOf(['start', 'accept', 'abandon', 'undo'], {
  description:
    '`start`: roll the updates out now, without the window. `accept`: let the others follow the canary. `abandon`: wait for newer versions. `undo`: let the canary roll the update back.',
});

export const packageActionRequest = namedRequest('PackageActionRequest', { action: packageAction });

export const packageActionResponse = namedObject('PackageActionDone', { revision });

export const packageSkipRequest = namedRequest('PackageSkipRequest', {
  action: enumOf(['skip', 'unskip']),
  packages: Type.Array(
    Type.String({
      pattern: '^[a-z0-9][a-z0-9+.:-]{0,199}$',
      fault: () => 'must be the name of a package, without a version',
    }),
    {
      minItems: 1,
      maxItems: 100,
      description: 'Source packages. For `skip`, a binary package stands for its source.',
    },
  ),
});

const skippedVersion = Type.Object({
  source: Type.String({ description: 'A source package.' }),
  version: Type.String({ description: 'The version of one or more of its binary packages.' }),
});

export const packageSkipsResponse = namedObject('PackageSkipsWritten', {
  revision,
  versions: Type.Array(skippedVersion, { description: 'What the request has skipped or allowed.' }),
  installedOn: Type.Array(machine, {
    description: 'The machines that were given a skipped version already.',
  }),
});

const time = (description: string) =>
  nullable(Type.Number(), { description: `${description}, in ms since the epoch.` });

const packageRollout = Type.Object({
  group: updateGroupName,
  ...packageSettings,
  skipped: optionalList(skippedVersion, 'The versions that no machine installs.'),
  failedUpgrade: optionalObject('The last release upgrade has ended without success.', {
    release: Type.String(),
    machines: Type.Array(machine, { description: 'The machines that have refused or failed.' }),
    reasons: Type.Array(reason),
    at: Type.Number({ description: 'In ms since the epoch.' }),
    isRefused: optionalBoolean('It has ended before these machines installed anything.'),
  }),
  frozenAt: Type.Number({ description: 'When the machines were last asked to download updates.' }),
  stage: enumOf([
    'downloading',
    'waiting',
    'installing',
    'soaking',
    'stopped',
    'abandoned',
    'done',
  ]),
  pending: Type.Array(machine, {
    description: 'The machines that have not finished their update.',
  }),
  canary: nullable(
    Type.Object({
      machine,
      packages: Type.Record(Type.String(), Type.String(), {
        description: 'The versions that no machine has soaked, by package.',
      }),
      sources: Type.Optional(
        Type.Record(Type.String(), Type.String(), {
          description: 'The source packages of `packages`, where they have another name.',
        }),
      ),
      release: optionalString('The release of the system to which these packages upgrade it.'),
      repeatedFor: optionalList(
        Type.String(),
        'The services that have crashed once, for which the soak began again.',
      ),
      waitsFor: optionalList(
        Type.String(),
        'Phrases about failed services that the soak waits for. It begins again once they recover.',
      ),
      soakEndsAt: time('When its soak ends, once that has begun'),
      othersFollowAt: time('When the next machine can begin, if there is one'),
      notExercised: stringList(
        'The templates and services that do not run there, or that failed before.',
      ),
      failure: nullableString('Why the rollout has stopped.'),
      retryAt: Type.Optional(
        uint({ description: 'When the stopped rollout begins once more, in ms since the epoch.' }),
      ),
      undos: optionalList(
        Type.Object({
          machine,
          stage: enumOf(undoStages, {
            description:
              '`wanted`: it is unreachable or busy. `done`: it serves with its old packages. `failed`: it needs a repair.',
          }),
          why: optionalString('The reason for `failed`.'),
        }),
        'The machines that have to roll the update back.',
      ),
    }),
  ),
});

const machinePackages = optionalObject('Present if its group has `install`.', {
  state: enumOf(packageStates, {
    description:
      '`unavailable`: it has no packages from the last download. `booted`: it has installed them and rebooted.',
  }),
  changes: Type.Array(
    Type.Object({
      name: Type.String(),
      source: optionalString('Its source package.'),
      from: nullableString('null: it is a new dependency.'),
      to: Type.String(),
      isSecurity: Type.Boolean(),
    }),
  ),
  keptBack: stringList(
    'Packages whose update is held, skipped, unavailable, or in conflict with others.',
  ),
  sourceError: optionalString('Why it went on without some sources or packages.'),
  grubNeedsDisk: optionalBoolean(
    'GRUB is left out, because it is not set up for a disk that exists.',
  ),
  bootShortage: optionalString('How much room /boot lacks, if packages are left out for that.'),
  error: nullableString('Why the download or the installation has failed.'),
  undo: optionalObject('Present with `rollback`.', {
    state: enumOf(undoStates, {
      description:
        '`kept`: it has its files from before this update. `rebooted`: it has put them back and rebooted.',
    }),
    refusal: optionalString(
      'Why it cannot roll back this update, or could not roll back the next one.',
    ),
    cause: optionalString('Why it has given the update up.'),
    hasLostNetwork: optionalBoolean('The cause is that nothing has answered on its network.'),
    bootsOnce: optionalBoolean(
      'With `none`: the old kernel would return if a new one did not boot.',
    ),
    warning: optionalString('Which fault of the network it would misjudge, and why.'),
    stickyUnits: stringList('The rollback is refused once one of these has run a changed program.'),
  }),
  upgrade: optionalObject('Present if `changes` lead to the next release of its system.', {
    from: Type.String({ description: 'The codename of its release.' }),
    to: Type.String({ description: 'The codename of the next one.' }),
    removals: stringList('The packages that are removed.'),
    vendorSources: stringList('The apt sources that stay as they are.'),
    neededBytes: uint({ description: 'The free disk space that the installation needs.' }),
    stickyUnits: stringList(
      'The stateful units whose program is replaced, which forbids a rollback.',
    ),
    refusal: optionalString('Why it will not upgrade, and what to do about it.'),
  }),
});

export const osUpdatesResponse = snapshotResponse('Updates', {
  groups: Type.Array(group, { description: 'The groups whose updates are on. Sorted.' }),
  packageRollouts: optionalList(packageRollout, 'The groups that install packages. Sorted.'),
  machines: objectList(
    'Reachable machines, and unreachable ones that are rebooting. Sorted by group and name.',
    {
      machine,
      hostname: nullableString('null: it is unreachable, and its name is not known.'),
      bootId: nullableString('null: it is unreachable.'),
      group: Type.String(),
      task: nullable(enumOf(['drain', 'reboot'])),
      state: enumOf(['updated', 'unknown', 'waiting', 'draining', 'rebooting', 'checking'], {
        description:
          '`updated`: it needs no reboot, whether or not it ever had an update. `unknown`: it does not say.',
      }),
      since: nullable(Type.Number({ description: 'In ms since the epoch.' })),
      version: nullableString('The version of its operating system.'),
      kernel: optionalString('The release of its kernel, if it is known.'),
      nextVersion: nullableString('What a reboot brings, if it is known.'),
      moved: uint({ description: 'While it is drained: how many units have left it.' }),
      of: uint({ description: 'How many units have left or can still leave.' }),
      why: nullable(reason, { description: 'What it waits for.' }),
      problem: nullable(reason, {
        description: 'Stops the group until the machine has passed its check.',
      }),
      ailment: optionalString('If it did not become healthy: the `why` that `problem` quotes.'),
      packages: machinePackages,
    },
  ),
  absent: optionalList(
    Type.Object({
      machine,
      hostname: nullable(Type.String()),
      group: nullableString('null: it is not known.'),
    }),
    'The other unreachable machines, which may or may not need a reboot. Sorted by ID.',
  ),
  outdated: outdatedResponse,
});

export const rebootBegunResponse = namedObject('RebootBegun', {
  revision,
  machine,
  bootId: Type.String({ description: 'The ID of the boot before the reboot.' }),
  result: enumOf(['begun', 'joined'], {
    description: '`joined`: a reboot was already requested.',
  }),
});
