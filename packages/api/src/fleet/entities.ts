import type { DesiredState, Metadata } from '@muster/core';

/** The JSON bodies of fleet's API. Empty fields are omitted. */

interface FleetOption {
  readonly section: string;
  readonly name: string;
  readonly value: string;
}

export interface FleetUnit {
  readonly currentState?: DesiredState;
  readonly desiredState: DesiredState;
  readonly machineID?: string;
  readonly name: string;
  readonly options?: readonly FleetOption[];
}

export interface FleetUnitState {
  /** SHA-1 in hex. fleetctl shortens it to 7 digits and crashes if there are fewer. */
  readonly hash?: string;
  readonly machineID: string;
  readonly name: string;
  readonly systemdActiveState: string;
  readonly systemdLoadState: string;
  readonly systemdSubState: string;
}

export interface FleetMachine {
  readonly id: string;
  readonly metadata?: Metadata;
  readonly primaryIP?: string;
}

export interface FleetErrorBody {
  readonly error: { readonly code: number; readonly message: string };
}
