import { PlannedCluster as Cluster } from '../testing/planned-cluster.ts';

const G = 1024 ** 3;

/**
 * m1 and m2 with 4 CPUs, 8 GiB of memory and 100 GiB of disk. Half a CPU, 1 GiB and 10 GiB are
 * reserved for the system.
 */
function two(): Cluster {
  const cluster = new Cluster();
  for (const id of ['m1', 'm2']) {
    cluster.machine(id).capacity(id, {
      cpus: 4,
      memoryBytes: 8 * G,
      diskBytes: 100 * G,
      cpuList: '0-3',
      reserved: { cpus: 0.5, memoryBytes: G, diskBytes: 10 * G },
    });
  }
  return cluster;
}

function reasonsFor(cluster: Cluster, unit: string): (string | undefined)[] {
  const found = cluster.plan().unplaced.find((entry) => entry.unit === unit);
  return ['m1', 'm2'].map((id) => found?.machines.find(({ machine }) => machine === id)?.reason);
}

describe('a unit that needs more than any machine has', () => {
  test.each([
    [
      'more memory than units may use',
      'MemoryReservation=7.5G',
      'MemoryReservation=7.5G wants 7.5G of memory, the machine has 7G',
    ],
    [
      'a percentage of the whole machine',
      'MemoryReservation=90%',
      'MemoryReservation=90% wants 7.2G of memory, the machine has 7G',
    ],
    ['CPUs', 'CPUReservation=4', 'CPUReservation=4 wants 4 CPUs, the machine has 3.5'],
    ['disk', 'DiskReservation=91G', 'DiskReservation=91G wants 91G of disk, the machine has 90G'],
  ])('%s', (_situation, fleet, reason) => {
    expect(reasonsFor(two().unit('a.service', fleet), 'a.service')).toEqual([reason, reason]);
  });

  test('CPUs by number', () => {
    const cluster = two().capacity('m2', { cpuList: '0-7' });
    cluster.file('a.service', '[Service]\nExecStart=/bin/true\nAllowedCPUs=2-4\n');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
    cluster.lose('m2').applyPlan();
    expect(cluster.plan().unplaced[0]?.machines).toEqual([
      { machine: 'm1', reason: 'AllowedCPUs=2-4 wants CPU 4, the machine has 0-3' },
    ]);
  });

  test('tasks count only where the machine has a limit', () => {
    const text = '[Service]\nExecStart=/bin/true\nTasksMax=300\n';
    const cluster = two().capacity('m1', { tasks: 500 }).file('a.service', text);
    cluster.file('b.service', text).file('c.service', text).unit('d.service').applyPlan();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m1'], 'c.service': ['m2'] });
    cluster.lose('m2');
    cluster.applyPlan();
    expect(cluster.plan().unplaced[0]?.machines).toEqual([
      {
        machine: 'm1',
        reason: 'TasksMax=300 wants 300 tasks, the machine has 200 of 500 left',
        scarce: 'TasksMax=300',
      },
    ]);
  });
});

test('units that are placed in the same plan count', () => {
  const cluster = two();
  for (const name of ['a', 'b', 'c']) cluster.unit(`${name}.service`, 'MemoryReservation=4G');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m2'] });
  const reason = 'MemoryReservation=4G wants 4G of memory, the machine has 3G of 7G left';
  expect(reasonsFor(cluster, 'c.service')).toEqual([reason, reason]);
});

test('a unit that has to end keeps its resources until it has ended', () => {
  const cluster = two();
  cluster.lose('m2').unit('a.service', 'MemoryReservation=4G').applyPlan();
  cluster.report().unit('a.service', 'MemoryReservation=4G', 'inactive');
  cluster.unit('b.service', 'MemoryReservation=4G').applyPlan();
  expect(cluster.where()).toEqual({});
  cluster.report().applyPlan();
  expect(cluster.where()).toEqual({ 'b.service': ['m1'] });
});

test('a destroyed unit keeps its resources until it has ended', () => {
  const cluster = two();
  cluster.lose('m2').unit('a.service', 'MemoryReservation=4G\nPorts=80').applyPlan();
  cluster.report().units.delete('a.service');
  cluster.unit('b.service', 'MemoryReservation=4G').unit('c.service', 'Ports=80').applyPlan();
  expect(cluster.where()).toEqual({});
  expect(cluster.plan().unplaced.map(({ machines }) => machines[0]?.reason)).toEqual([
    'MemoryReservation=4G wants 4G of memory, the machine has 3G of 7G left',
    'Ports=80 wants tcp port 80, a.service has it still',
  ]);
  cluster.report().applyPlan();
  expect(cluster.where()).toEqual({ 'b.service': ['m1'], 'c.service': ['m1'] });
});

test('a machine that has become too small keeps its units and gets no new ones', () => {
  const cluster = two();
  for (const name of ['a', 'b']) cluster.unit(`${name}.service`, 'MemoryReservation=6G');
  cluster.applyPlan();
  cluster.report().capacity('m1', { memoryBytes: 4 * G });
  cluster.machine('m3').capacity('m3', { memoryBytes: 8 * G });
  // A change of other resources does not move the unit either, although m3 has enough.
  cluster.unit('a.service', 'MemoryReservation=6G\nDiskReservation=1G').applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m2'] });
  cluster.lose('m3').unit('c.service', 'MemoryReservation=1').applyPlan();
  expect(cluster.where()['c.service']).toEqual(['m2']);
});

test('a disk whose size is not known is not limited', () => {
  const cluster = new Cluster().machine('m1').capacity('m1', { cpus: 1, memoryBytes: G });
  cluster.unit('a.service', 'DiskReservation=900T').unit('b.service', 'MemoryReservation=100%');
  cluster.applyPlan();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m1'] });
});

test('a unit with a malformed amount, stored by an older version, is placed and moved', () => {
  const cluster = two().unit('a.service', 'MemoryReservation=lots\nPorts=http');
  cluster.settle();
  expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
  cluster.lose('m1').settle();
  expect(cluster.where()).toEqual({ 'a.service': ['m2'] });
});

describe('a unit whose changed file needs more', () => {
  const grown = (): Cluster => {
    const cluster = two().unit('a.service', 'MemoryReservation=3G');
    cluster
      .unit('b.service', 'CPUReservation=3')
      .unit('c.service', 'MemoryReservation=3G')
      .applyPlan();
    cluster.report().unit('a.service', 'MemoryReservation=5G');
    return cluster;
  };

  test('moves to a machine that has enough, after it has stopped, with a reason', () => {
    const cluster = grown();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m1'], 'c.service': ['m1'] });
    const [change] = cluster.applyPlan().changes;
    const reason = 'MemoryReservation=5G wants 5G of memory, the machine has 4G of 7G left';
    expect(change).toMatchObject({ unit: 'a.service', withdraw: [{ machine: 'm1', reason }] });
    // Its new machine is reserved.
    cluster.unit('x.service', 'MemoryReservation=3G').applyPlan();
    cluster.report().applyPlan();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m2'] });
    expect(cluster.assignments.get('a.service')?.get('m2')?.reason).toBe(reason);
  });

  test('takes its followers along', () => {
    const cluster = grown().unit('f.service', 'MachineOf=a.service\nMemoryReservation=1G');
    cluster.unit('a.service', 'MemoryReservation=3G').settle();
    expect(cluster.where()).toMatchObject({ 'f.service': ['m1'] });
    cluster.unit('a.service', 'MemoryReservation=5G').settle();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m2'], 'f.service': ['m2'] });
  });

  test('stays where it is if its followers fit nowhere else', () => {
    const cluster = grown().unit('f.service', 'MachineOf=a.service\nMemoryReservation=1G');
    cluster.unit('a.service', 'MemoryReservation=3G').settle();
    cluster.unit('a.service', 'MemoryReservation=7G').settle();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m1'], 'f.service': ['m1'] });
  });

  test('stays if it is the older one of two that need more at once', () => {
    const cluster = two().unit('old.service', 'MemoryReservation=3G');
    cluster
      .unit('x.service', 'CPUReservation=3')
      .unit('young.service', 'MemoryReservation=3G')
      .applyPlan();
    expect(cluster.where()).toMatchObject({ 'old.service': ['m1'], 'young.service': ['m1'] });
    cluster.report().unit('old.service', 'MemoryReservation=4G');
    cluster.unit('young.service', 'MemoryReservation=4G').settle();
    expect(cluster.where()).toMatchObject({ 'old.service': ['m1'], 'young.service': ['m2'] });
  });
});

describe('ports', () => {
  const socket = (listen: string): string => `[Socket]\n${listen}\n`;

  test('units that need the same port never share a machine', () => {
    const cluster = two();
    for (const i of [1, 2, 3]) cluster.unit(`web@${i}.service`, 'Ports=80');
    cluster.applyPlan();
    expect(cluster.where()).toEqual({ 'web@1.service': ['m1'], 'web@2.service': ['m2'] });
    expect(reasonsFor(cluster, 'web@3.service')).toEqual([
      'Ports=80 wants tcp port 80, web@1.service has it',
      'Ports=80 wants tcp port 80, web@2.service has it',
    ]);
  });

  test.each([
    ['another protocol', 'Ports=53/tcp', 'ListenDatagram=53'],
    ['other addresses', 'Ports=10.0.0.1:80', 'ListenStream=10.0.0.2:80'],
    ['IPv4 and IPv6', 'Ports=0.0.0.0:80', 'ListenStream=[::1]:80'],
  ])('%s do not clash', (_situation, fleet, listen) => {
    const cluster = two().lose('m2').unit('a.service', fleet).file('b.socket', socket(listen));
    cluster.applyPlan();
    expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.socket': ['m1'] });
  });

  test.each([
    ['all addresses and one of them', 'Ports=127.0.0.1:80', 'ListenStream=80'],
    ['all IPv4 addresses and one of them', 'Ports=0.0.0.0:80', 'ListenStream=127.0.0.1:80'],
    ['one address, written in two ways', 'Ports=[::1]:80', 'ListenStream=[0:0::1]:80'],
    ['all addresses, written in two ways', 'Ports=80', 'ListenStream=[::]:80'],
  ])('%s clash', (_situation, fleet, listen) => {
    const cluster = two().lose('m2').unit('a.service', fleet).file('b.socket', socket(listen));
    cluster.applyPlan();
    expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
  });

  test('ranges clash where they overlap, until the first unit has ended', () => {
    const cluster = two().lose('m2').unit('a.service', 'Ports=8000-8010');
    cluster.settle();
    cluster.unit('b.service', 'Ports=8011-8020/tcp').unit('c.service', 'Ports=8000-8010/udp');
    cluster.unit('d.service', 'Ports=7990-8000').file('e.socket', socket('ListenStream=8005'));
    cluster.unit('f.service', 'Ports=127.0.0.1:8010').applyPlan();
    expect(Object.keys(cluster.where())).toEqual(['a.service', 'b.service', 'c.service']);
    const { unplaced } = cluster.plan();
    expect(unplaced.map(({ machines: [said] }) => said?.reason)).toEqual([
      'Ports=7990-8000 wants tcp port 8000, a.service has it',
      'ListenStream=8005 wants tcp port 8005, a.service has it',
      'Ports=127.0.0.1:8010 wants tcp port 8010 on 127.0.0.1, a.service has it',
    ]);
    cluster.units.delete('a.service');
    cluster.settle();
    expect(Object.keys(cluster.where()).slice(2)).toEqual(['d.service', 'e.socket', 'f.service']);
  });

  test('a socket and the service that it starts may name the same port', () => {
    const cluster = two().lose('m2').unit('web.service', 'Ports=80');
    cluster.file('web.socket', socket('ListenStream=80')).applyPlan();
    expect(cluster.where()).toEqual({ 'web.service': ['m1'], 'web.socket': ['m1'] });
  });

  test('the port of a destroyed unit stays taken until its machine has answered', () => {
    const cluster = two().lose('m2').unit('x.service', 'Ports=80');
    cluster.applyPlan();
    // The machine may be starting the unit now.
    cluster.units.delete('x.service');
    cluster.applyPlan();
    cluster.unit('y.service', 'Ports=80').applyPlan();
    expect(cluster.where()).toEqual({ 'x.service': ['m1:leaving'] });
    cluster.report().settle();
    expect(cluster.where()).toEqual({ 'y.service': ['m1'] });
  });

  test('a unit leaves if it now needs the port of another one', () => {
    const cluster = two();
    cluster.unit('a.service', 'Ports=80').unit('b.service').unit('c.service').settle();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m1'], 'c.service': ['m1'] });
    cluster.unit('c.service', 'Ports=80').settle();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m1'], 'c.service': ['m2'] });
    expect(cluster.assignments.get('c.service')?.get('m2')?.reason).toBe(
      'Ports=80 wants tcp port 80, a.service has it',
    );
    cluster.unit('c.service', 'Ports=81').settle();
    expect(cluster.where()).toMatchObject({ 'a.service': ['m1'], 'c.service': ['m2'] });
  });

  test('of two units that conflict when their machine is back, the older one stays', () => {
    const cluster = two();
    cluster.lose('m2').unit('old.service').unit('young.service').settle();
    // While the machine was away, no plan could separate the units.
    cluster
      .lose('m1')
      .unit('old.service', 'Ports=80')
      .unit('young.service', 'Ports=80')
      .applyPlan();
    cluster.machine('m1').machine('m2').report().applyPlan();
    cluster.report().applyPlan();
    expect(cluster.where()).toEqual({ 'old.service': ['m1'], 'young.service': ['m2'] });
  });

  test('a unit that had the port stays, even if an older unit needs it now', () => {
    const cluster = two();
    cluster.lose('m2').unit('old.service').unit('young.service', 'Ports=80').settle();
    cluster.machine('m2').unit('old.service', 'Ports=80').settle();
    expect(cluster.where()).toEqual({ 'old.service': ['m2'], 'young.service': ['m1'] });
  });

  test.each([
    ['active', 'm2'],
    ['failed', 'm1'],
  ])(
    'a unit that is %s with the port of its previous file keeps it only if it is up',
    (activeState, to) => {
      const cluster = two();
      cluster.lose('m2').unit('old.service').unit('young.service', 'Ports=80').settle();
      const ran = cluster.assignments.get('young.service')?.get('m1')?.hash ?? '';
      cluster.unit('young.service').applyPlan();
      cluster.state('young.service', 'm1', activeState, { hash: ran });
      cluster.machine('m2').unit('old.service', 'Ports=80').settle();
      expect(cluster.where()).toEqual({ 'old.service': [to], 'young.service': ['m1'] });
    },
  );

  test('a unit that had the port stays, even if another one was assigned it while musterd was stopped', () => {
    const cluster = two().lose('m2').unit('old.service').unit('web.service', 'Ports=80');
    cluster.settle();
    const back = cluster.machines.get('m1');
    cluster.machine('m1', {}, 1).unit('old.service', 'Ports=80').applyPlan();
    expect(cluster.assignments.get('old.service')?.get('m1')?.hash).toBe(
      cluster.units.get('old.service')?.hash,
    );
    if (back !== undefined) cluster.machines.set('m1', back);
    // Until the machine reports, it is not known which unit has the port.
    const said = new Map(cluster.states);
    cluster.states.clear();
    expect(cluster.applyPlan().changes).toEqual([]);
    for (const [unit, of] of said) cluster.states.set(unit, of);
    cluster.applyPlan();
    expect(cluster.where()).toEqual({ 'old.service': ['m1:leaving'], 'web.service': ['m1'] });
  });

  describe('a unit that turns out to run with a previous version of its file', () => {
    const late = (): { cluster: Cluster; ran: string } => {
      const cluster = two().lose('m2').unit('b.service', 'Ports=80');
      cluster.settle();
      const ran = cluster.assignments.get('b.service')?.get('m1')?.hash ?? '';
      cluster.unit('b.service', 'Ports=81').applyPlan();
      cluster.state('b.service', 'm1', 'active', { hash: ran });
      return { cluster, ran };
    };

    test('keeps its port, but a unit that has been placed meanwhile stays', () => {
      const { cluster, ran } = late();
      cluster.states.delete('b.service');
      cluster.unit('a.service', 'Ports=80').applyPlan();
      cluster.state('a.service', 'm1', 'active').applyPlan();
      cluster.state('b.service', 'm1', 'active', { hash: ran }).applyPlan();
      expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m1'] });
      cluster.unit('c.service', 'Ports=80').applyPlan();
      expect(cluster.where()).not.toHaveProperty(['c.service']);
    });

    test('the same when that version of the file appears late', () => {
      const { cluster, ran } = late();
      const text = cluster.files.get(ran) ?? '';
      cluster.files.delete(ran);
      cluster.applyPlan();
      cluster.unit('a.service', 'Ports=80\nMemoryReservation=1G').applyPlan();
      cluster.state('a.service', 'm1', 'active').applyPlan();
      cluster.files.set(ran, text);
      cluster.applyPlan();
      expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m1'] });
    });
  });

  test('a unit keeps its old port until it runs with its new file', () => {
    const cluster = two();
    cluster.lose('m2').unit('a.service', 'Ports=80').settle();
    const ran = cluster.assignments.get('a.service')?.get('m1')?.hash ?? '';
    cluster.unit('a.service', 'Ports=81').applyPlan();
    cluster.state('a.service', 'm1', 'active', { hash: ran });
    cluster.unit('b.service', 'Ports=80').unit('c.service', 'Ports=81').applyPlan();
    expect(cluster.where()).toEqual({ 'a.service': ['m1'] });
    cluster.state('a.service', 'm1', 'active').applyPlan();
    expect(cluster.where()).toEqual({ 'a.service': ['m1'], 'b.service': ['m1'] });
  });
});

describe('Replaces=', () => {
  test('the resources of replaced units are free for the unit that replaces them', () => {
    const cluster = two();
    cluster.unit('old.service', 'MemoryReservation=4G\nPorts=80');
    cluster.unit('other.service', 'MemoryReservation=3G').settle();
    expect(cluster.where()).toMatchObject({ 'old.service': ['m1'], 'other.service': ['m2'] });
    cluster.unit('new.service', 'Replaces=old.service\nMemoryReservation=6G\nPorts=80').settle();
    expect(cluster.where()).toMatchObject({ 'new.service': ['m1'], 'old.service': ['m2'] });
  });

  test('a machine does not count if too little is free without the replaced units', () => {
    const cluster = two().unit('old.service', 'MemoryReservation=1G');
    cluster
      .unit('b.service', 'MemoryReservation=5G')
      .unit('c.service', 'MemoryReservation=5G')
      .settle();
    cluster.unit('new.service', 'Replaces=old.service\nMemoryReservation=3G').applyPlan();
    expect(cluster.where()['new.service']).toBeUndefined();
  });
});
