import { createExplainer } from '../explain/explainer.ts';
import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster, textOf } from '../testing/planned-cluster.ts';

test.each(['peer.service', 'side.service'])(
  'a move does not begin for the rest of its group if %s has changed since it was decided',
  (changed) => {
    const options = { 'peer.service': '', 'side.service': 'MachineOf=peer.service' };
    const cluster = new PlannedCluster().machine('m1');
    for (const [name, fleet] of Object.entries(options)) cluster.unit(name, fleet);
    cluster.settle();
    const world = new MovingCluster(cluster.machine('m2'));
    const move = createExplainer().move(cluster.snapshot(), 'peer.service', 'm2');
    if (typeof move === 'string') throw new Error(move);
    const fleet = changed === 'peer.service' ? '' : options['side.service'];
    cluster.roll(changed, textOf(`${fleet}\nMinReadySec=0`));
    world.finish();
    const requester = { type: 'user' as const, by: 'kim' };
    cluster.moves = {
      moves: [{ ...move, reason: 'moved', asker: requester, failedOn: [] }],
      modRevision: cluster.revision++,
    };
    const places = new Set<string>();
    world.finish(() =>
      places.add(
        Object.keys(options)
          .map((name) => world.copies(name))
          .join(' '),
      ),
    );
    expect([...places]).toEqual(['m1 m1']);
  },
);

test.each(['', 'Global=true'])(
  'a move ends if the unit with "%s" that the others follow is destroyed on the way',
  (fleet) => {
    const cluster = new PlannedCluster()
      .machine('m1')
      .unit('peer.service', fleet)
      .unit('side.service', 'MachineOf=peer.service\nOnPartition=stop')
      .unit('last.service', 'MachineOf=side.service');
    cluster.settle();
    const world = new MovingCluster(cluster.machine('m2'));
    world.finish();
    const move = createExplainer().move(cluster.snapshot(), 'side.service', 'm2');
    if (typeof move === 'string') throw new Error(move);
    const requester = { type: 'user' as const, by: 'kim' };
    cluster.moves = {
      moves: [{ ...move, reason: 'moved', asker: requester, failedOn: [] }],
      modRevision: cluster.revision++,
    };
    world.lead();
    cluster.units.delete('peer.service');
    world.finish();
    expect(world.copies('side.service')).toEqual([]);
    expect(cluster.moves?.moves ?? []).toEqual([]);
  },
);
