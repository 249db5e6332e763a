import { MovingCluster } from '../testing/moving-cluster.ts';
import { PlannedCluster } from '../testing/planned-cluster.ts';

test('a pod goes to a podman that knows pods, and is not stopped for an older one', () => {
  const cluster = new PlannedCluster();
  const install = (id: string, podman: string): void => {
    const machine = cluster.machine(id).machines.get(id);
    if (machine !== undefined) cluster.machines.set(id, { ...machine, podman });
  };
  const where = (): string[] => [...(cluster.assignments.get('a-pod.service')?.keys() ?? [])];
  install('m1', '4.9.3');
  install('m2', '5.0.1');
  const moving = new MovingCluster(
    cluster.file('a-pod.service', '[Pod]\nPodName=a\n[X-Fleet]\nGlobal=true\n'),
  );
  moving.finish();
  expect(where()).toEqual(['m2']);
  install('m2', '4.9.3');
  moving.finish();
  expect(where()).toEqual(['m2']);
});
