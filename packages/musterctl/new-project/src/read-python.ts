import { UsageError } from '@muster/cli-base/args/errors';
import type { Application, Choices } from './application-files.ts';

export function readPython({ stack }: Choices): Application {
  throw new UsageError(`there is no template for ${stack} yet`);
}
