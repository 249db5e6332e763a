import { applyProject } from '@muster/control/projects/apply-project';
import { redoUndoneRevision } from '@muster/control/projects/redo-revision';
import { retryFailedChange } from '@muster/control/rolling-updates/retry-change';
import type { ProjectApplyRequest } from '@muster/protocol/bodies';
import type { Random } from '../random.ts';
import { project } from './checker.ts';
import type { DeployChecker, Request } from './checker.ts';
import { describeFolder, FolderEditor, secretOf, unitsOf, versionsOf } from './folder.ts';
import type { Folder } from './folder.ts';
import type { DeploysRig } from './rig.ts';

export type RequestOptions = Omit<ProjectApplyRequest, 'units' | 'undo'>;

/** Makes the requests of musterctl with the code of the API, and takes back an edit that is refused. */
export class User {
  readonly #rig: DeploysRig;
  readonly #checker: DeployChecker;
  readonly #random: Random;
  readonly #options: RequestOptions;
  readonly #editor: FolderEditor;
  #folder: Folder;

  constructor(rig: DeploysRig, checker: DeployChecker, random: Random, options: RequestOptions) {
    this.#rig = rig;
    this.#checker = checker;
    this.#random = random;
    this.#options = options;
    this.#editor = new FolderEditor(random.fork('folder'));
    this.#folder = this.#editor.first();
  }

  async deploy(): Promise<void> {
    if (!(await this.#apply(this.#folder))) throw new Error('the first apply is refused');
  }

  async edit(): Promise<void> {
    const folder = this.#editor.edit(this.#folder);
    if (await this.#apply(folder)) this.#folder = folder;
  }

  async applyAgain(): Promise<void> {
    await this.#apply(this.#folder);
  }

  async undo(): Promise<void> {
    const request = { undo: 0, ...this.#options };
    await this.#rig.ask('rollout undo', '', applyProject(this.#writer('undo'), project, request));
  }

  async retry(): Promise<void> {
    const rig = this.#rig;
    const writer = this.#writer('retry');
    const request = async (): Promise<void> => {
      if ((await redoUndoneRevision(writer, project)) !== null)
        return rig.count('rollout retry: deploys a revision again');
      const job = this.#checker.storedJob;
      if (job !== undefined && (job.flaw !== null || rig.interrupted.has(job.number)))
        rig.retried.add(job.number);
      await retryFailedChange(writer, { project });
    };
    await rig.ask('rollout retry', '', request());
  }

  async setSecret(): Promise<void> {
    const rig = this.#rig;
    const name = versionsOf(this.#folder)
      .values()
      .filter(({ flaw }) => flaw === 'needs a secret')
      .map(secretOf)
      .find((each) => !rig.secrets.has(each));
    if (name === undefined) return;
    const { units, origin } = rig.writer(this.#random.pick(rig.up));
    const secret = { name, value: Buffer.from(name), origin, restartsUnits: true, previous: null };
    const request = units.credentials.set(secret).then(() => rig.secrets.add(name));
    await rig.ask('secret set', name, request);
  }

  #apply(folder: Folder): Promise<boolean> {
    const rig = this.#rig;
    if (this.#checker.rollout?.state === 'rolling') rig.count('apply: during a rollout');
    const request = { units: unitsOf(folder), ...this.#options };
    const applied = applyProject(this.#writer(folder), project, request).then((response) => {
      if (!response.hasChanges) this.#checker.unchanged(response.number, folder);
    });
    return rig.ask('apply', describeFolder(folder), applied);
  }

  #writer(request: Request) {
    const writer = this.#rig.writer(this.#random.pick(this.#rig.up));
    return { ...writer, origin: { ...writer.origin, by: this.#checker.announce(request) } };
  }
}
