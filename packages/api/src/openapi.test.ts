import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ErrorBody, EventBody } from '@muster/protocol';
import { errorCodes } from '@muster/protocol/schemas/error-codes';
import type { errorResponse } from '@muster/protocol/schemas/error-codes';
import type { eventResponse } from '@muster/protocol/schemas/event-schemas';
import type { BodyOf } from '@muster/protocol/schemas/schema';
import { apiOperations } from './operations.ts';
import { ApiFixture } from './testing/fixture.ts';
import { buildOpenApi } from './v1/openapi.ts';

test('the document is valid OpenAPI 3.1', () => {
  const program = `
    import { Validator } from '@seriousme/openapi-schema-validator';
    const chunks = [];
    for await (const chunk of process.stdin) chunks.push(chunk);
    const { valid, errors } = await new Validator().validate(JSON.parse(Buffer.concat(chunks)));
    console.log(valid ? 'valid' : JSON.stringify(errors, null, 1));`;
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: __dirname,
    input: JSON.stringify(buildOpenApi(apiOperations, '1.2.3')),
    encoding: 'utf8',
  });
  expect(output.trim()).toBe('valid');
});

test('musterd serves the document, and each route in it', async () => {
  const ground = await ApiFixture.open();
  try {
    const { status, text } = await ground.request('GET', '/v1/openapi.json');
    expect(status).toBe(200);
    const { paths } = JSON.parse(text);
    expect(Object.keys(paths)).toEqual(Object.keys(apiOperations));
    for (const path of Object.keys(apiOperations)) {
      const target = path.replace('{name}', 'a.service').replace('{id}', 'b'.repeat(32));
      const { headers } = await ground.request('OPTIONS', target);
      expect(headers.allow?.split(', ')).toEqual(
        Object.keys(paths[path]).map((m) => m.toUpperCase()),
      );
    }
  } finally {
    await ground.close();
  }
});

test('events and errors have the types that the document describes', () => {
  const event = (body: EventBody): BodyOf<typeof eventResponse> => body;
  const error = (body: ErrorBody): BodyOf<typeof errorResponse> => body;
  expect([event, error]).toHaveLength(2);
});

describe('docs/reference/api.md', () => {
  const page = [
    'api.md',
    'api-files.md',
    'api-routes.md',
    'api-runs.md',
    'api-projects.md',
    'api-servers.md',
    'notify.md',
  ]
    .map((name) => readFileSync(join(__dirname, '../../../docs/reference', name), 'utf8'))
    .join('');

  test('has each route, and no other', () => {
    const routes = Object.entries(apiOperations).flatMap(([path, methods]) => {
      const shown = path.replace(/\{(\w+)\}/g, (_, name: string) => name.toUpperCase());
      return Object.keys(methods).map((method) => `${method} ${shown}`);
    });
    const listed = [...page.matchAll(/^\| `([A-Z]+ \/v1\/\S+)`/gm)].map(([, route]) => route);
    expect(listed.toSorted()).toEqual(routes.toSorted());
  });

  test('names only fields that the schemas have', () => {
    const { schemas } = schemasOf(buildOpenApi(apiOperations, '0'));
    const sections = [...page.matchAll(/^### ([A-Z]\w+)\n(.*?)(?=^#)/gms)].filter(
      ([, title = '']) => title in schemas,
    );
    const fields = sections.flatMap(([, title = '', text = '']) =>
      [...text.matchAll(/^\| `([\w.]+)`/gm)].map(([, field = '']) => ({ title, field })),
    );
    expect(fields.length).toBeGreaterThan(20);
    const missing = fields.filter(({ title, field }) => {
      let part: unknown = schemas[title];
      for (const name of field.split('.')) {
        const target =
          String(Object(part).$ref ?? '')
            .split('/')
            .at(-1) ?? '';
        part = Object(Object(schemas[target] ?? part).properties)[name];
      }
      return part === undefined;
    });
    expect(missing).toEqual([]);
  });

  test('lists each error with its status', () => {
    const [, section = ''] = /^## Errors\n(.*?)^`malformed/ms.exec(page) ?? [];
    const listed = [...section.matchAll(/^\| (\d+) +\| (.*)$/gm)].flatMap(([, status, text = '']) =>
      [...text.matchAll(/`([a-z-]+)`/g)].map(([, code]) => `${status} ${code}`),
    );
    const codes = Object.entries(errorCodes).map(([code, [status]]) => `${status} ${code}`);
    expect(listed.toSorted()).toEqual(codes.toSorted());
  });
});

function schemasOf(document: object): { readonly schemas: Readonly<Record<string, unknown>> } {
  const { components } = JSON.parse(JSON.stringify(document));
  return components;
}
