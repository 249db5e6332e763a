import { rankReplicasForUpload } from '@muster/control/files/holders';
import { storeAndReplicateBundle } from '@muster/control/files/keep-bundle';
import { applyProject } from '@muster/control/projects/apply-project';
import { destroyUnits } from '@muster/control/units/destroy-units';
import type { Manifest } from '@muster/core/files/manifest';
import { MemoryBundleStore } from '@muster/files/store/memory-bundle-store';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { Registry } from '@muster/registry/registry';
import { createExplainer } from '@muster/scheduler/explain/explainer';
import { request as writeUnit } from '../client.ts';
import { clockOf } from '../cluster/process.ts';
import type { Random } from '../random.ts';
import type { Disk } from './disk.ts';
import { shown, textOf } from './releases.ts';
import type { Release } from './releases.ts';
import type { FilesScene } from './scene.ts';

/** How an upload ends, with the relative frequency of each way. */
export const fates = {
  completes: 14,
  'dies in the stream': 1,
  'dies before the second copy': 1,
  'kills its keeper': 2,
  'dies before the text': 1,
  'sends the text late': 2,
  'stalls its server': 2,
} as const;

export interface Request {
  readonly type: 'apply' | 'undo' | 'destroy' | 'start' | 'remove';
  readonly release: Release;
  readonly fate: keyof typeof fates;
  readonly via: Disk;
  readonly random: Random;
}

const origin = { by: 'client' };
const byHand = 'solo.service';

/** Does what musterctl does, with the decisions of the real API. */
export class FilesClient {
  readonly #scene: FilesScene;
  readonly #hasGlobal: boolean;

  constructor(scene: FilesScene, hasGlobal: boolean) {
    this.#scene = scene;
    this.#hasGlobal = hasGlobal;
  }

  /** Does not settle if a musterd dies meanwhile. @returns whether the request has succeeded */
  async send(request: Request): Promise<boolean> {
    const { say, count } = this.#scene;
    const { type, release, fate, via } = request;
    const hasFiles = type === 'apply' || type === 'start';
    const text = `${type}${hasFiles ? ` release ${release.number}, which ${fate}` : ''}`;
    const { registry } = via.machine;
    if (registry === null) return false;
    say('client', `request to ${via.id}: ${text}`);
    try {
      await (hasFiles ? this.#withFiles(registry, request) : this.#write(registry, request));
      say('client', `answer of ${via.id}: ${text}: done`);
      count(`requests done: ${type}`);
      return true;
    } catch (error) {
      say('client', `answer of ${via.id}: ${text}: ${String(error)}`);
      return false;
    }
  }

  /** Sends a bundle to a replica, unless the cluster has it. */
  async upload({ units }: Registry, manifest: Manifest, { fate, random, via }: Request) {
    const { disks, clock, say, count } = this.#scene;
    const { digest } = manifest;
    const snapshot = (await units.cluster()).snapshot();
    const receivers = rankReplicasForUpload(snapshot, digest, via.id).map(({ id }) => id);
    const isKept = receivers.some((id) => snapshot.bundleCopies.get(id)?.has(digest));
    if (isKept && snapshot.bundles.get(digest)?.isSafe === true) return;
    const replica = receivers
      .flatMap((id) => disks.filter((each) => each.id === id))
      .find(({ served }) => served !== null);
    const { served = null, machine } = replica ?? {};
    if (served === null || machine?.registry == null || machine.process === null)
      throw new Error('no keeper answers');
    const { id, process, registry } = machine;
    say('client', `sends ${shown(digest)} to ${id}`);
    count(`uploads: it ${fate}`);
    const gone = new AbortController();
    if (fate === 'dies before the second copy')
      clock.after(random.spread(1, 60), () => gone.abort());
    if (fate === 'kills its keeper') {
      process.killAtCall(random.below(40), random.pick(['before', 'after'] as const));
      clock.after(random.spread(300, 3_000), () => machine.start());
    }
    const { selection, chunks: all } = MemoryBundleStore.stream(
      manifest,
      await served.missing(manifest),
    );
    async function* chunks(): AsyncGenerator<Uint8Array> {
      for await (const chunk of all) {
        if (fate === 'dies in the stream' && random.chance(0.4)) throw new Error('musterctl died');
        yield await process.call(() => Promise.resolve(chunk));
      }
    }
    const self = { machineId: id, hostname: id, version: 'test' };
    const context = {
      units: registry.units,
      clock: clockOf(process, clock),
      self,
      signal: gone.signal,
    };
    await storeAndReplicateBundle(context, served, {
      manifest,
      files: { selection, chunks: chunks() },
      downloads: [],
    });
  }

  async #withFiles(registry: Registry, request: Request): Promise<void> {
    const { clock, count } = this.#scene;
    const { release, fate, random, via } = request;
    for (const manifest of release.manifests) await this.upload(registry, manifest, request);
    if (fate === 'dies before the text') throw new Error('musterctl died');
    if (fate === 'sends the text late')
      await new Promise<void>((resolve) => clock.after(random.between(1_000, 5_000), resolve));
    const { process } = via.machine;
    if (fate === 'stalls its server' && process !== null) {
      clock.after(random.between(0, 12), () => process.suspend());
      clock.after(random.between(2_000, 8_000), () => process.resume());
    }
    try {
      await this.#write(registry, request);
    } catch (error) {
      if (!(error instanceof Error && 'code' in error && error.code === 'tree-missing'))
        throw error;
      count('texts refused for a missing tree');
      for (const manifest of release.manifests) await this.upload(registry, manifest, request);
      await this.#write(registry, request);
    }
  }

  #write({ units }: Registry, { type, release }: Request): Promise<unknown> {
    const file = textOf(release, false);
    const desiredState = 'launched' as const;
    if (type === 'remove') return destroyUnits(units, [byHand], origin);
    if (type === 'start')
      return writeUnit(units, { name: byHand, file, desiredState, replace: true });
    const wanted: NonNullable<ProjectApplyRequest['units']> = [
      { name: 'web@.service', file, desiredState: 'inactive', isCounted: true },
      { name: 'web@1.service', desiredState },
      { name: 'web@2.service', desiredState },
      ...(this.#hasGlobal
        ? [{ name: 'edge.service', file: textOf(release, true), desiredState }]
        : []),
    ];
    const requests = { apply: { units: wanted }, undo: { undo: 0 }, destroy: { destroy: true } };
    return applyProject({ units, explainer: createExplainer(), origin }, 'shop', requests[type]);
  }
}
