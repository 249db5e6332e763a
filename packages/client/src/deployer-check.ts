import { tryOrNull } from '@muster/core';
import { ApiError } from './api-error.ts';
import type { Endpoint } from './endpoint.ts';

/**
 * Verifies through `/v1/version` that an endpoint supports the header `Muster-Deployer`, before any
 * other request. An older musterd would ignore the header and act with an admin's rights.
 */
export class DeployerHeaderCheck {
  readonly project: string;
  readonly #confirmed = new Set<string>();

  constructor(project: string) {
    this.project = project;
  }

  isUnderstoodBy({ shown }: Endpoint): boolean {
    return this.#confirmed.has(shown);
  }

  /** @throws {ApiError} `older-version` */
  async confirm({ shown }: Endpoint, answer: AsyncIterable<Uint8Array>): Promise<void> {
    const pieces: Uint8Array[] = [];
    for await (const piece of answer) pieces.push(piece);
    if (tryOrNull(() => JSON.parse(Buffer.concat(pieces).toString()).project) !== this.project) {
      const message = `the musterd at ${shown} would ignore --as-deployer, so nothing was sent: upgrade it`;
      throw new ApiError(409, { error: { code: 'older-version', message } });
    }
    this.#confirmed.add(shown);
  }
}
