import { readdirSync, readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { templateVariables } from '@muster/core/projects/project-variables';
import { splitArguments } from '@muster/core/quadlet/images';

test('an import leaves out every variable that it could override in a template', () => {
  const root = resolve(import.meta.dirname, '../../../new-project/templates');
  const names = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((path) => /\.(?:service|container)$/.test(path))
    .map((path) => readFileSync(resolve(root, path), 'utf8'))
    .filter((text) => text.includes('{{variables}}'))
    .flatMap((text) => text.match(/(?<=^Environment=).*/gm) ?? [])
    .flatMap(splitArguments)
    // A framework's variables, such as HOST, mean other things to other applications.
    .filter((word) => !word.startsWith('{{'))
    .map((word) => word.replace(/=.*/, ''));
  expect(names).toContain('NODE_ENV');
  expect(names.filter((name) => !templateVariables.includes(name))).toEqual([]);
});
