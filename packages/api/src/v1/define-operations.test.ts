import { endpoints } from '@muster/protocol/schemas/endpoints';
import { sendJson } from '../http/exchange.ts';
import { apiOperations } from '../operations.ts';
import { defineOperations } from './define-operations.ts';

test('each endpoint has an operation', () => {
  const implemented = Object.entries(apiOperations).flatMap(([path, methods]) =>
    Object.keys(methods).map((method) => `${method} ${path}`),
  );
  expect(implemented.sort()).toEqual(Object.keys(endpoints).sort());
});

// `npm run check` fails if the compiler accepts a line after `@ts-expect-error`.
test('the compiler refuses a handler that disagrees with the schema', () => {
  const image = { source: 'a', id: 'b', isNew: true, volumes: [] };
  const returning = <Body>(body: Body) => ({ POST: { summary: '', handle: async () => body } });

  const right = defineOperations({ '/v1/images': returning({ images: [image] }) });
  expect(right['/v1/images']?.['POST']?.responses).toEqual({
    200: endpoints['POST /v1/images'].response,
  });

  // @ts-expect-error A field has the wrong type.
  defineOperations({ '/v1/images': returning({ images: [{ ...image, id: 1 }] }) });
  // @ts-expect-error A field is missing.
  defineOperations({ '/v1/images': returning({}) });
  // @ts-expect-error An optional field is misspelt.
  defineOperations({ '/v1/images': returning({ images: [{ ...image, digset: 'c' }] }) });
  // @ts-expect-error There is no body.
  defineOperations({ '/v1/images': returning(undefined) });

  defineOperations({
    // @ts-expect-error A body that the handler sends itself is checked too.
    '/v1/images': { POST: { summary: '', handle: ({ res }) => sendJson(res, 200, { images: 1 }) } },
  });

  // @ts-expect-error The path is not in the table.
  expect(() => defineOperations({ '/v1/image': returning({}) })).toThrow('not an endpoint');
});
