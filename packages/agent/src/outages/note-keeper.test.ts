import type { AgentSnapshot } from '@muster/core/interfaces/agent-registry';
import type { Assignment } from '@muster/core/model/assignment';
import type { Credential } from '@muster/core/model/credential';
import type { MachineNotes } from '@muster/core/model/machine-notes';
import type { StickyPin } from '@muster/core/model/pin';
import { Listeners } from '@muster/core/runtime/listeners';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { MachineNoteKeeper } from './note-keeper.ts';

const ignore = (): void => undefined;
const db = 'db.service';
const restored = { keepsUnits: true, acceptedAt: 1000 } as const;
const noteOn = (machine: string, revision: number) => ({ unit: db, machine, revision });
const notesOf = (some: Partial<MachineNotes>) => ({
  homes: [],
  credentials: [],
  runs: [],
  ...some,
});

/** Runs the keeper of machine m1. `see` shows it a state of etcd. */
function start(saved: MachineNotes | null, files = new Map<string, number>()) {
  const clock = new VirtualClock();
  const listeners = new Listeners();
  const onChange = (listener: () => void) => listeners.add(listener);
  const result = { saved, published: saved ?? undefined };
  let agent: AgentSnapshot | null = null;
  let pins = new Map<string, StickyPin>();
  const credentials = new Map([['key', { modRevision: 10 } as Credential]]);
  const snapshot = (): AgentSnapshot => {
    if (agent === null) throw new Error('etcd does not answer');
    return agent;
  };
  const keeper = new MachineNoteKeeper({
    machine: 'm1',
    registry: {
      agent: { snapshot, onChange },
      pins: { snapshot: () => ({ records: pins, unreadable: [] }), onChange },
      credentials: { snapshot: () => ({ records: credentials, unreadable: [] }), onChange },
    },
    saved,
    save: async (notes) => void (result.saved = notes),
    credentialFiles: { list: async () => files },
    publish: (notes) => (result.published = notes),
    clock,
    log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
  });
  void keeper.run(new AbortController().signal);
  return async (pin: [string, number] | null, more: Partial<AgentSnapshot> = {}) => {
    agent = { revision: 2000, assignments: [], settings: null, unreadable: [], ...more };
    pins = new Map(pin ? [[db, { unit: db, machine: pin[0], modRevision: pin[1] }]] : []);
    listeners.call();
    await clock.advance(15_000);
    return result;
  };
}

test('a machine notes the data that it gets and hands over, until the pin is removed', async () => {
  const see = start(null);
  expect((await see(['m2', 5])).saved).toBeNull();
  expect((await see(['m1', 10])).saved?.homes).toEqual([noteOn('m1', 10)]);
  expect(await see(['m2', 20])).toEqual({ saved: notesOf({ homes: [noteOn('m2', 20)] }) });
  expect(await see(null)).toEqual({ saved: notesOf({}) });
});

test('a note outlives a restored pin, but not one that is written after the restore', async () => {
  const notes = notesOf({ homes: [noteOn('m2', 20)] });
  const see = start(notes);
  expect(await see(['m1', 10], { ...restored, isOnHold: true })).toEqual({
    saved: notes,
    published: notes,
  });
  expect(await see(['m1', 10], restored)).toEqual({ saved: notes, published: notes });
  expect(await see(['m1', 1001], restored)).toEqual({
    saved: notesOf({ homes: [noteOn('m1', 1001)] }),
  });
});

test('a new cluster is told of the data, and its own pin replaces the note', async () => {
  const notes = notesOf({ homes: [noteOn('m1', 500)] });
  const see = start(notes);
  expect((await see(null)).published).toEqual(notes);
  expect(await see(['m2', 7])).toEqual({ saved: notesOf({ homes: [noteOn('m2', 7)] }) });
});

test('runs are published during the hold, and credentials while they are newer', async () => {
  const see = start(
    null,
    new Map([
      ['key', 30],
      ['later', 1005],
    ]),
  );
  const job = { unit: 'job.service', run: { id: 40, machine: 'm1' } } as Assignment;
  expect((await see(null, { assignments: [job] })).published).toBeUndefined();
  const [runs, credentials] = [[{ name: job.unit, revision: 40 }], [{ name: 'key', revision: 30 }]];
  expect((await see(null, { ...restored, isOnHold: true })).published).toEqual(
    notesOf({ runs, credentials }),
  );
  expect((await see(null, restored)).published).toEqual(notesOf({ credentials }));
});

test("a trial's data are not noted, so a later restore on this machine does not prefer them", async () => {
  const see = start(null);
  const restore = { id: 'r', at: 1, isTrial: true } as const;
  expect((await see(['m1', 1001], { ...restored, restore })).saved).toBeNull();
});
