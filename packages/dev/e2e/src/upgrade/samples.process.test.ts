// suite: quick
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import type { ClusterSnapshot } from '@muster/core/interfaces/cluster-view';
import type { Assignment } from '@muster/core/model/assignment';
import { parseRecord } from '@muster/core/text/json-fields';
import type { ParseResult } from '@muster/core/text/json-fields';
import { VirtualClock } from '@muster/core/testing/virtual-clock';
import { readSamples } from '@muster/lab/samples/sample';
import type { Sample, SampleFolder, SampleRecord } from '@muster/lab/samples/sample';
import { parseServerHealth } from '@muster/registry/members/roster';
import type { MemoryStore } from '@muster/registry/memory/memory-store';
import type { Registry } from '@muster/registry/registry';
import { eventKey } from '@muster/registry/store/store';
import { Scheduler } from '@muster/scheduler/leader/scheduler';
import { silentLog } from '../../../../registry/src/fake-registry.ts';
import { RosterStore } from '../../../../registry/src/members/roster.ts';
import { parseCaRecord, parseTokenRecord } from '../../../../registry/src/records/access-codec.ts';
import type { RecordKind } from '../../../../registry/src/records/kind.ts';
import { recordKinds } from '../../../../registry/src/records/kinds.ts';
import { parseCheckpoint } from '../../../../systemd/src/manager/checkpoint-store.ts';
import { planAgentTasks } from './testing/sample-agent.ts';
import { serveSample } from './testing/sample-api.ts';
import { canLoad, loadStateFile } from './testing/sample-state-files.ts';
import {
  keys,
  openSampleStore,
  openServerRegistry,
  serverOf,
  writeToNewDirectory,
} from './testing/sample-store.ts';

/** `firewall.json` has this field only for 0.7.0, and this release always writes it as true. */
const withoutUnread = (key: string, value: unknown) =>
  key === 'asksForAdmission' ? undefined : value;

jest.setTimeout(120_000);

/** The kinds of records that say what runs where. */
const placingKinds = ['unit', 'assignment', 'runs', 'home', 'revision'];

/** Records of a sample to which a leader adds fields that the release did not have. */
const completedRecords: Readonly<Record<string, RegExp>> = {
  // The run of a sandboxed job gets `ownContent`.
  '0.2.0-e3ac9b0': /\/runs\/team-setup\./,
  // The assignments of a unit with `Backup=`, its job and its timer get `backup`.
  '0.4.0-58d4c96': /\/assignment\/\w+\/db(?:-backup)?\./,
};

/** Returns null for the keys that have no parser of their own. */
function parse(record: SampleRecord): ParseResult<unknown> | null {
  const { key, value } = record;
  const path = keys.path(key);
  if (path.type !== 'unknown') {
    const kind: RecordKind = recordKinds[path.type];
    return kind.parse(path, record);
  }
  if (key === keys.authorities) return parseCaRecord(record);
  if (key.startsWith(keys.token(''))) return parseTokenRecord(record);
  if (key.startsWith('/muster/roster/health/')) return parseRecord(value, parseServerHealth);
  if (/^\/muster(?:\/roster\/|\/told\/|\.ca\/routes$|\.credentials\/)/.test(key)) return null;
  return { type: 'malformed', problem: 'is of no known kind' };
}

async function snapshotOf({ units }: Registry): Promise<ClusterSnapshot> {
  return (await units.cluster()).snapshot();
}

async function expectNoJobs({ machines }: Sample, registry: Registry): Promise<void> {
  for (const machine of machines) {
    const tasks = await planAgentTasks(machine, await snapshotOf(registry));
    expect(tasks.filter(({ job, remove }) => job !== null || remove)).toEqual([]);
  }
}

function lead(sample: Sample, registry: Registry, clock: VirtualClock, signal: AbortSignal) {
  return new Scheduler({
    campaign: registry.campaign({ machine: serverOf(sample), apiUrl: null, ttlSeconds: 10 }),
    openView: () => registry.units.cluster(),
    contact: registry.contact,
    leases: registry.leases,
    clock,
    log: silentLog(),
    machineTtlMs: 40_000,
    compactMs: null,
  }).run(signal);
}

async function destroy(registry: Registry, name: string): Promise<void> {
  const unit = (await snapshotOf(registry)).units.get(name);
  if (unit === undefined) throw new Error(`the sample has no ${name}`);
  await registry.units.write([{ name, expect: unit.modRevision, set: null }]);
}

/** Writes a folder, and returns the arguments with which musterctl compares it with the cluster. */
function commandFor({ verb, files }: SampleFolder): string[] {
  const directory = writeToNewDirectory(files);
  if (verb === 'apply') return ['plan', '--prune', '--exit-code', directory];
  if (verb === 'start')
    return ['submit', '--replace', ...Object.keys(files).map((name) => join(directory, name))];
  const commit = `git init -q && git add -A &&
    git -c user.name=test -c user.email=test@localhost commit -qm 'The same units'`;
  const env = { PATH: process.env['PATH'], GIT_CONFIG_NOSYSTEM: '1' };
  execFileSync('sh', ['-c', commit], { cwd: directory, env, stdio: 'pipe' });
  return ['sync', directory];
}

describe.each(readSamples().map((sample) => [sample.name, sample] as const))('%s', (_, sample) => {
  let clock: VirtualClock;
  let store: MemoryStore;
  let registry: Registry;
  let written: string[];

  beforeEach(async () => {
    clock = new VirtualClock({ epoch: sample.recordedAt });
    written = [];
    store = await openSampleStore(sample, {
      clock,
      onCommit: (events) => written.push(...events.map(eventKey)),
    });
    registry = openServerRegistry(sample, store, clock);
  });
  afterEach(() => registry.close());

  test('no record is corrupt', async () => {
    const problems = sample.records.flatMap((record) => {
      const parsed = parse(record);
      return parsed?.type === 'malformed' ? [`${record.key} ${parsed.problem}`] : [];
    });
    expect(problems).toEqual([]);

    const { servers } = await new RosterStore(store.connect('test'), '/muster').read();
    const hasServers = sample.records.some(({ key }) => key === keys.authorities);
    expect(servers.map(({ machine }) => machine)).toEqual(hasServers ? [serverOf(sample)] : []);
    for (const [name, { size }] of (await snapshotOf(registry)).credentials)
      expect((await registry.units.credentials.read(name))?.value).toHaveLength(size);
  });

  test('the assignments in etcd mean what they meant to the agents of the release', async () => {
    const { assignments } = await snapshotOf(registry);
    for (const { id, state } of sample.machines) {
      const cached: Assignment[] = JSON.parse(state['assignments.json'] ?? '').content.assignments;
      expect(cached).not.toEqual([]);
      expect(cached.map(({ unit }) => assignments.get(unit)?.get(id))).toMatchObject(cached);
    }
  });

  test('the state files and checkpoints load with all their content', async () => {
    for (const { state, runtime } of sample.machines) {
      const directory = writeToNewDirectory(state);
      for (const [name, text] of Object.entries(state).filter(([each]) => canLoad(each))) {
        const loaded = await loadStateFile(directory, name);
        expect({ [name]: loaded }).toMatchObject({ [name]: JSON.parse(text, withoutUnread) });
      }
      const checkpoints = Object.entries(runtime).filter(([name]) => name.startsWith('units/'));
      for (const [, text] of checkpoints)
        expect(parseCheckpoint(text)).toMatchObject({ record: JSON.parse(text) });
    }
  });

  test('a leader changes no assignment, and agents start and stop nothing', async () => {
    await expectNoJobs(sample, registry);
    const stop = new AbortController();
    const leading = lead(sample, registry, clock, stop.signal);
    try {
      // This outlasts the delays after an election, and that of the removal of unused unit files.
      await clock.advance(12 * 60_000);
      const changed = written.filter((key) => placingKinds.includes(keys.path(key).type));
      const completed = completedRecords[sample.name];
      expect(changed.filter((key) => completed?.test(key) !== true)).toEqual([]);
      for (const { key, value } of sample.records.filter((each) => changed.includes(each.key))) {
        const { nonce: _nonce, at: _at, ...fields } = JSON.parse(value);
        expect(JSON.parse(store.value(key) ?? '{}')).toMatchObject(fields);
      }
      await expectNoJobs(sample, registry);

      // A leader that does not work at all would have changed nothing either.
      await destroy(registry, 'everywhere.service');
      await clock.advance(5_000);
      expect((await snapshotOf(registry)).assignments.has('everywhere.service')).toBe(false);
    } finally {
      stop.abort();
      await leading;
    }
  });

  test.each(sample.folders.map((folder) => [folder.name, folder] as const))(
    'the folder %s changes nothing',
    async (_name, folder) => {
      const command = commandFor(folder);
      const api = await serveSample(sample);
      const { status, out, err } = await api.musterctl(...command).finally(() => api.close());
      const output = status === 0 ? '' : out + err;
      expect({ status, output, written: api.written }).toEqual({
        status: 0,
        output: '',
        written: [],
      });
    },
  );
});
