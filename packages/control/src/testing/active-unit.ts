import type { Assignment } from '@muster/core/model/assignment';
import type { Unit } from '@muster/core/model/unit';
import type { UnitState } from '@muster/core/model/unit-state';

/** The records of a unit that is active on m1: the unit, … */
export const unit: Unit = {
  name: 'a.service',
  hash: 'h',
  desiredState: 'launched',
  restarts: 0,
  origin: { by: 'x' },
  createRevision: 5,
  modRevision: 20,
};
/** … its assignment, … */
export const assignment: Assignment = {
  unit: 'a.service',
  machine: 'm1',
  hash: 'h',
  desiredState: 'launched',
  restarts: 0,
  incarnation: 5,
  role: 'holder',
  reason: '',
  modRevision: 21,
};
/** … and its state. */
export const state: UnitState = {
  unit: 'a.service',
  machine: 'm1',
  loadState: 'loaded',
  activeState: 'active',
  subState: 'running',
  result: 'success',
  problem: null,
  since: 0,
  bootId: 'b',
  invocationId: null,
  hash: 'h',
  answers: 21,
  modRevision: 22,
};
