import * as Type from '@sinclair/typebox';
import { unitDrainOutcomeTypes } from '@muster/core/interfaces/explainer';
import { drainStates, rebootStates } from '@muster/core/model/maintenance';
import { moveOrders } from '@muster/core/model/move';
import { machine, origin, reason, revision, snapshotResponse } from './common-responses.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableObject,
  nullableString,
  objectList,
  optionalString,
  optionalStringList,
  optionalTrue,
  stringList,
  uint,
} from './schema.ts';

/** The schemas for moves of units between machines, and for drains. */

const order = enumOf(moveOrders, {
  description:
    '`successor-first`: the old instance runs until the new one is up. `stop-first`: it stops first.',
});

const getGoodFile = optionalStringList(
  'Units with a failed update, which get their last working version if they move.',
);

const moveFields = {
  units: stringList('Units that move together. Sorted.'),
  from: machine,
  to: machine,
  order,
  reason,
};

export const move = namedObject('Move', {
  ...moveFields,
  failure: optionalString('Why the move is being abandoned.'),
});

export const plannedMove = Type.Object({
  ...moveFields,
  gain: optionalString('What the move improves, as one phrase.'),
});

export const movesResponse = snapshotResponse('Moves', {
  moves: Type.Array(move, { description: 'Moves under way, except those of a rebalance.' }),
});

export const moveBegunResponse = namedObject('MoveBegun', {
  revision,
  result: enumOf(['begun', 'there', 'noted'], {
    description:
      '`there`: the unit is already on this machine. `noted`: a stateful unit that is on no reachable machine is now pinned there.',
  }),
  units: stringList('The unit, and those that go with it.'),
  runAgain: optionalStringList('Finished jobs that the move runs again.'),
  getGoodFile,
});

export const dataMovePlanResponse = namedObject('DataMovePlan', {
  from: machine,
  units: stringList('The unit, and those that go with it. Empty if it is there already.'),
  launched: stringList('Those of the units that are launched.'),
  directories: stringList('Their state directories, without nested ones.'),
  runAgain: stringList('Finished jobs that the move runs again.'),
});

const state = enumOf([...new Set([...drainStates, ...rebootStates])], {
  description:
    '`drained`: every unit that could go has left the machine. A reboot is `waiting`, `draining`, `rebooting` and then `checking`.',
});

/** A machine's drain or reboot, as the list of machines shows it. */
export const task = nullableObject(
  "The machine's drain or reboot. It gets no new units, unless the state is `waiting`.",
  {
    type: enumOf(['drain', 'reboot']),
    state,
    since: Type.Number({ description: 'When this state began, in ms since the epoch.' }),
    origin,
  },
);

export const drainProgressResponse = snapshotResponse('Drain', {
  machine,
  task: nullable(enumOf(['drain', 'reboot']), {
    description: 'null: the machine is not drained. `units` shows what would become of them.',
  }),
  state: nullable(state),
  since: nullable(Type.Number({ description: 'When this state began, in ms since the epoch.' })),
  moved: uint({ description: 'How many units have left the machine.' }),
  of: uint({ description: 'How many units have left or can still leave.' }),
  why: nullableString('What the drain waits for, as one phrase.'),
  obstacle: Type.Optional(
    nullableString('Why a request would be refused now, or would have to wait before it begins.'),
  ),
  units: objectList('Units that have not left the machine, by name.', {
    unit: Type.String(),
    type: enumOf(unitDrainOutcomeTypes, {
      description:
        '`moves`: it is moving. `goes`: it can move. `waits`: it can move later. `stays`: no machine can take it, or it belongs here. `held`: it must not be stopped, as with `MaxUnavailable=0`. `failed`: it failed on another machine.',
    }),
    to: nullable(machine),
    order: nullable(order),
    reason: nullable(reason),
    isLeftRunning: Type.Boolean({
      description: 'Whether a unit that is not global stays and keeps running.',
    }),
    runsAgain: optionalTrue('A finished job without `Once=yes`: a move or a reboot runs it again.'),
    takenOverBy: optionalString('The machine that gets a finished job if this one shuts down.'),
    rebootRefusal: optionalString('Why a unit that stays may not go down with the machine now.'),
  }),
});

export const drainBegunResponse = namedObject('DrainBegun', {
  revision,
  machine,
  isPresent: Type.Boolean({ description: 'false: the drain begins when the machine is there.' }),
  result: enumOf(['begun', 'joined'], {
    description: '`joined`: a drain was already in progress.',
  }),
  getGoodFile,
});
