/**
 * How a unit behaves. The checks depend on it.
 * `steady` runs until it is stopped, and so do the next three. `everywhere` has `Global=true`,
 * `pinned` has `MachineID=`, and `exclusive` has `OnPartition=stop`. `restless` ends by itself and
 * is restarted. `once` runs to its end. `timer` regularly starts another unit, which is `started`.
 */
export type UnitKind =
  'steady' | 'everywhere' | 'pinned' | 'exclusive' | 'restless' | 'once' | 'timer' | 'started';

/** Kinds of units whose main process runs until it is stopped. */
export const longRunning: readonly UnitKind[] = [
  'steady',
  'everywhere',
  'pinned',
  'exclusive',
  'timer',
];

/** One of the units that a run submits. */
export interface CastUnit {
  readonly name: string;
  readonly kind: UnitKind;
  readonly file: string;
  /** The desired state at the start of the run. `started` units are only loaded. */
  readonly desiredState: 'loaded' | 'launched';
  /**
   * The requests that clients make for it: none, the usual verbs, or also `replace` and `destroy`.
   */
  readonly asked: 'nothing' | 'verbs' | 'everything';
  /** The unit in its `MachineOf=`; null: none. */
  readonly follows: string | null;
  /** Units with the same value conflict with each other (`Conflicts=`); null: none. */
  readonly apart: string | null;
  /** The machines on which it may run; null: all. */
  readonly only: Place | null;
}

type Place =
  | { readonly type: 'machine'; readonly machine: number }
  | { readonly type: 'metadata'; readonly key: string; readonly value: string };

/** The file in which the programs of the units log their start and end. It outlives a reboot. */
export const programLog = '/var/lib/chaos.log';

/** The names of all units of a run begin with this, so that leftovers on a machine can be found. */
export const namePrefix = 'chaos-';

/** Metadata that clients change. Units that require it then have to move. */
export const movingKey = 'colour';
export const movingValue = 'blue';

const uptime = 'read now rest </proc/uptime';

/** One process that sleeps until it is stopped. */
const steadyProgram = program('exec sleep infinity');

/** @param machineIds - the ids of machines 1, 2 and so on */
export function makeCast(machineIds: readonly string[]): readonly CastUnit[] {
  return [
    ...['still-1', 'still-2'].map((stem) => steady(stem, { asked: 'nothing' })),
    ...['keep-1', 'keep-2'].map((stem) => steady(stem, { asked: 'verbs' })),
    ...['come-1', 'come-2'].map((stem) => steady(stem, { asked: 'everything' })),
    ...['1', '2', '3'].flatMap((instance) => [
      steady(`apart@${instance}`, {
        apart: 'apart',
        fleet: `Conflicts=${namePrefix}apart@*.service`,
      }),
      steady(`side@${instance}`, {
        follows: `${namePrefix}apart@${instance}.service`,
        fleet: `MachineOf=${namePrefix}apart@%i.service`,
      }),
    ]),
    ...['1', '2', '3'].map((instance) => steady(`group@${instance}`, { asked: 'everything' })),
    steady('everywhere', { kind: 'everywhere', fleet: 'Global=true', asked: 'verbs' }),
    ...[2, machineIds.length].map((machine) => pinned(machine, machineIds[machine - 1] ?? '')),
    steady('blue', {
      fleet: `MachineMetadata=${movingKey}=${movingValue}`,
      only: { type: 'metadata', key: movingKey, value: movingValue },
    }),
    service('restless', {
      kind: 'restless',
      asked: 'verbs',
      body: `Restart=always\nRestartSec=500ms\n${program(`sleep 4; ${uptime}; ${note('end')}`)}`,
    }),
    service('once', {
      kind: 'once',
      asked: 'verbs',
      body: `Type=oneshot\n${program(`sleep 1; ${uptime}; ${note('end')}`)}`,
    }),
    {
      ...service('tick', { kind: 'timer' }),
      name: `${namePrefix}tick.timer`,
      file: '[Timer]\nOnActiveSec=1s\nOnUnitActiveSec=5s\nAccuracySec=100ms\n',
    },
    {
      ...service('tick', {
        kind: 'started',
        follows: `${namePrefix}tick.timer`,
        body: `Type=oneshot\n${program(`${uptime}; ${note('end')}`)}`,
        fleet: `MachineOf=${namePrefix}tick.timer`,
      }),
      desiredState: 'loaded',
    },
    ...['lone-1', 'lone-2', 'lone-3'].map((stem) =>
      steady(stem, { kind: 'exclusive', fleet: 'OnPartition=stop', asked: 'verbs' }),
    ),
  ];
}

type Traits = Partial<Pick<CastUnit, 'kind' | 'asked' | 'follows' | 'apart' | 'only'>> & {
  /** Lines for the section [Service]. */
  readonly body?: string;
  /** Lines for the section [X-Fleet]. */
  readonly fleet?: string;
};

function steady(stem: string, traits: Traits): CastUnit {
  return service(stem, { body: steadyProgram, ...traits });
}

function pinned(machine: number, id: string): CastUnit {
  return steady(`pinned-${machine}`, {
    kind: 'pinned',
    only: { type: 'machine', machine },
    fleet: `MachineID=${id}`,
  });
}

function service(stem: string, { body = '', fleet, ...traits }: Traits): CastUnit {
  const section = fleet === undefined ? '' : `[X-Fleet]\n${fleet}\n`;
  return {
    name: `${namePrefix}${stem}.service`,
    file: `[Service]\n${body}\n${section}`,
    kind: 'steady',
    desiredState: 'launched',
    asked: 'nothing',
    follows: null,
    apart: null,
    only: null,
    ...traits,
  };
}

/** Returns a program that first logs its start. Unit files escape `$` as `$$`, and `%` as `%%`. */
function program(rest: string): string {
  return `ExecStart=/bin/sh -c '${uptime}; ${note('begin')}; ${rest}'`;
}

/** The line ends with a full stop, so that a part of a number does not count. */
function note(what: 'begin' | 'end'): string {
  return `echo "${what} %n $$$$ $$now $$MUSTER_EPOCH." >>${programLog}`;
}
