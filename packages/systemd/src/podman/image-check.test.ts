import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Mutex } from '@muster/core/runtime/concurrency';
import { lastOption, parseUnitFile } from '@muster/core/unit-file/parser';
import { withImageCheck } from './image-check.ts';

const file = parseUnitFile('[Container]\nImage=web:1\n[X-Compose]\nImageCheck=yes\n');
const directory = mkdtempSync(join(tmpdir(), 'image-check-'));
afterAll(() => rmSync(directory, { recursive: true }));

test.each([
  { step: 'COPY . /', count: 0, command: null },
  { step: 'HEALTHCHECK CMD /check', count: 1, command: 'CMD /check' },
])(
  'two units of an OCI image with "$step" cause $count exports',
  async ({ step, count, command }) => {
    const outputs: string[] = [];
    const ManifestType = 'application/vnd.oci.image.manifest.v1+json';
    const source = {
      directory,
      exports: new Mutex(),
      podman: async () =>
        JSON.stringify([{ Id: 'ab', ManifestType, History: [{ created_by: step }] }]),
      slowPodman: async (...args: string[]) => {
        const blobs = `${args[args.indexOf('-o') + 1]}/blobs/sha256`;
        outputs.push(blobs);
        mkdirSync(blobs, { recursive: true });
        writeFileSync(join(blobs, 'ab'), '{"config":{"Healthcheck":{"Test":["CMD","/check"]}}}');
        return '';
      },
    };
    const files = await Promise.all(
      ['a.service', 'b.service'].map((unit) => withImageCheck(unit, file, source)),
    );
    for (const each of files) expect(lastOption(each, 'Container', 'HealthCmd')).toBe(command);
    expect(outputs).toHaveLength(count);
    expect(outputs.filter((path) => existsSync(path))).toEqual([]);
  },
);
