import { readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { monotonicMs } from '../discovery/name-clients.ts';
import { Cluster } from '../lab/cluster.ts';
import { waitFor } from '../lab/lab.ts';
import type { Lab, Probed, UpOptions } from '../lab/lab.ts';
import { writing } from '../os-updates/fake-os.ts';
import { client } from './programs.ts';
import type { Request } from './programs.ts';
import { machines, Shop } from './shop.ts';
import type { Clients } from './shop.ts';

const clientUnit = `[Service]
ExecStart=node /opt/client.cjs
[Install]
WantedBy=multi-user.target`;

/** The line of `[X-Fleet]` with the port that the clients use. */
export const namedPort = 'Ports=8080';

/** Opens a shop on three machines, each of which has a client of `web.muster`. */
export async function openNamedShop(lab: Lab, options: string, up: UpOptions = {}): Promise<Shop> {
  const cluster = await Cluster.up(machines.length, up, lab);
  const files = writing({
    '/opt/client.cjs': client,
    '/etc/systemd/system/client.service': clientUnit,
  });
  const install = `${files}\nsystemctl enable --now client`;
  await Promise.all(machines.map((machine) => lab.sh(machine, install)));
  const shop = new Shop(cluster, clientsOn(cluster), `${namedPort}\n${options}`);
  await shop.open();
  return shop;
}

function clientsOn(cluster: Cluster): Clients {
  return {
    untilServed: (right, copies) => {
      const since = monotonicMs();
      const probe = async (): Promise<Probed<void>> => {
        for (const machine of machines) {
          const last = (await requestsOf(cluster, machine, since)).slice(-copies);
          const answers = last.flatMap(({ known, answer }) =>
            known.length === copies && answer?.startsWith(right) === true ? answer : [],
          );
          if (new Set(answers).size < copies)
            return { done: false, saw: `on machine ${machine}: ${JSON.stringify(last)}` };
        }
        return { done: true, value: undefined };
      };
      return waitFor(`${copies} copies to answer "${right}…"`, probe, 90_000);
    },
    count: async (since, without) => {
      const counted = machines.filter((machine) => machine !== without);
      const all = (
        await Promise.all(counted.map((each) => requestsOf(cluster, each, since)))
      ).flat();
      return { requests: all.length, errors: all.flatMap(({ error }) => error ?? []) };
    },
  };
}

async function requestsOf(cluster: Cluster, machine: number, since: number): Promise<Request[]> {
  const path = join(dirname(cluster.at(machine).socket), 'requests');
  const lines = (await readFile(path, 'utf8')).split('\n');
  const requests: Request[] = [];
  // The file gets long, and only its end is of interest.
  for (const line of lines.slice(0, -1).reverse()) {
    const request: Request = JSON.parse(line);
    if (request.at <= since) break;
    requests.push(request);
  }
  return requests.reverse();
}
