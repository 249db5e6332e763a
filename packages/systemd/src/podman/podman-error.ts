import { MusterError } from '@muster/core/runtime/errors';

/** A podman command has failed, for example because it refuses a file or cannot pull an image. */
export class PodmanError extends MusterError {
  readonly code = 'podman';
}
