import type { CheckpointStore, UnitCheckpoint } from '@muster/core/interfaces/local-state';

export const bootId = '11111111-1111-1111-1111-111111111111';

export const checkpoint = (unit: string, change: Partial<UnitCheckpoint> = {}): UnitCheckpoint => ({
  unit,
  bootId,
  answers: 7,
  incarnation: 3,
  hash: '0'.repeat(40),
  desiredState: 'launched',
  restarts: 0,
  pending: null,
  wasStarted: true,
  jobResult: null,
  ...change,
});

export function describeCheckpointStoreContract(name: string, make: () => CheckpointStore): void {
  describe(name, () => {
    const names = [
      'a.service',
      'a@1.service',
      'dev-x\\x2dy.mount',
      'a:b.service',
      `${'x'.repeat(240)}.service`,
      `${'x'.repeat(239)}y.service`,
      `${'ä'.repeat(100)}.service`,
    ];

    test('a saved checkpoint is loaded, whatever the unit is called', async () => {
      const store = make();
      for (const unit of names) await store.save(checkpoint(unit, { jobResult: 'done' }));
      const loaded = await store.load();
      expect([...loaded.keys()].toSorted()).toEqual(names.toSorted());
      expect(loaded.get('a.service')).toEqual(checkpoint('a.service', { jobResult: 'done' }));
    });

    test('the counters of requests are saved', async () => {
      const store = make();
      await store.save(checkpoint('a.service', { restarts: 4, starts: 2, stay: 7 }));
      const counts = { restarts: 4, starts: 2, stay: 7 };
      expect((await store.load()).get('a.service')).toMatchObject(counts);
    });

    test('the content of a pending start is saved', async () => {
      const store = make();
      const begun = checkpoint('a.service', {
        pending: 'start',
        begins: { hash: 'h1', restarts: 2 },
      });
      await store.save(begun);
      expect((await store.load()).get('a.service')).toEqual(begun);
    });

    test('the content that a loaded unit still runs with is saved', async () => {
      const store = make();
      const runsOn = checkpoint('a.service', {
        desiredState: 'loaded',
        runsWith: 'h1',
        awaitedRun: 'i1',
        begins: { hash: 'h1', restarts: 0, stops: 2 },
      });
      await store.save(runsOn);
      expect((await store.load()).get('a.service')).toEqual(runsOn);
    });

    test('the latest checkpoint of a unit is loaded, and a removed one is not', async () => {
      const store = make();
      await store.save(checkpoint('a.service', { pending: 'start' }));
      await store.save(checkpoint('a.service', { pending: null, restarts: 2 }));
      await store.save(checkpoint('b.service'));
      await store.remove('b.service');
      await store.remove('b.service');
      expect([...(await store.load()).values()]).toEqual([
        checkpoint('a.service', { restarts: 2 }),
      ]);
    });

    test('a checkpoint of another boot is left out', async () => {
      const store = make();
      await store.save(checkpoint('a.service', { bootId: '22222222-2222-2222-2222-222222222222' }));
      expect((await store.load()).size).toBe(0);
    });
  });
}
