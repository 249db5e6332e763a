import type { Terminal } from '@muster/cli-base/output/terminal';
import { execLine } from './application-files.ts';
import type { Application, Choices } from './application-files.ts';
import { unlistedFilesMatcher } from './public-paths.ts';
import { readBinary } from './read-binary.ts';
import { readContainer } from './read-container.ts';
import { readDjango } from './read-django.ts';
import { readNextjs } from './read-nextjs.ts';
import { readNodeApplication } from './read-node-application.ts';
import { readPython } from './read-python.ts';
import { readStaticSite } from './read-static-site.ts';

/** Reads the values for a stack's template from the working directory. It runs none of its code. */
export async function readApplication(choices: Choices, terminal: Terminal): Promise<Application> {
  switch (choices.stack) {
    case 'node':
      return readNodeApplication(choices, terminal);
    case 'nextjs':
      return readNextjs(choices, terminal);
    case 'static':
      return readStaticSite(choices, terminal);
    case 'django':
      return readDjango(choices);
    case 'python':
      return readPython(choices);
    case 'binary':
      return readBinary(choices);
    case 'container':
      return readContainer(choices);
    default:
      return php;
  }
}

const php: Application = {
  values: { unlistedFiles: unlistedFilesMatcher },
  parts: ['htaccess'],
  packages: ['php-fpm', 'caddy'],
  toExecLine: execLine,
  notes: [],
  warnings: [],
};
