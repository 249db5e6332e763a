import { execFileSync } from 'node:child_process';
import type { ErrorBody } from '@muster/protocol/bodies';
import type { EventBody } from '@muster/protocol/schemas/event';
import type { errorResponse } from '@muster/protocol/schemas/error-codes';
import type { eventResponse } from '@muster/protocol/schemas/event-schemas';
import type { BodyOf } from '@muster/protocol/schemas/schema';
import { apiOperations } from './operations.ts';
import { ApiFixture } from './testing/fixture.ts';
import { buildOpenApi } from './v1/openapi.ts';
import type { OperationsByPath } from './v1/openapi.ts';

test('the document is valid OpenAPI 3.1', () => {
  const program = `
    import { Validator } from '@seriousme/openapi-schema-validator';
    const chunks = [];
    for await (const chunk of process.stdin) chunks.push(chunk);
    const { valid, errors } = await new Validator().validate(JSON.parse(Buffer.concat(chunks)));
    console.log(valid ? 'valid' : JSON.stringify(errors, null, 1));`;
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: import.meta.dirname,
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

test('each operation and each of its parameters has a description, which the manual quotes', () => {
  const texts = Object.entries<OperationsByPath[string]>(apiOperations).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, { summary, query, headers }]) => [
      { of: `${method} ${path}`, text: summary },
      ...Object.entries({ ...query?.properties, ...headers?.properties }).map(([name, schema]) => ({
        of: `${name} of ${method} ${path}`,
        text: schema.description,
      })),
    ]),
  );
  expect(texts.length).toBeGreaterThan(100);
  expect(texts.filter(({ text }) => text?.endsWith('.') !== true)).toEqual([]);
});

test('a parameter of a query is required if its schema requires it', () => {
  expect(buildOpenApi(apiOperations, '1.2.3')).toMatchObject({
    paths: {
      '/v1/local/runs': { delete: { parameters: [{ name: 'unit', required: true }] } },
      '/v1/units/{name}/runs': {
        delete: {
          parameters: [
            { name: 'name', required: true },
            { name: 'machine', required: false },
          ],
        },
      },
    },
  });
});
