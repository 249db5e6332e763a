import { httpRequestFor } from './calls.ts';

test('parameters are encoded, and undefined ones are left out of the query', () => {
  const query = { machine: undefined, since: '1 h+', lines: 0 };
  expect(httpRequestFor('GET /v1/units/{name}/journal', { name: 'a@b/c', query })).toEqual({
    method: 'GET',
    path: '/v1/units/a%40b%2Fc/journal?since=1+h%2B&lines=0',
  });
});

// `npm run check` fails if the compiler accepts a line after `@ts-expect-error`.
test('the compiler refuses a request that disagrees with the endpoint', () => {
  const body = { names: ['a.service'] };
  expect(httpRequestFor('POST /v1/units/destroy', { body }).body).toBe(body);

  // @ts-expect-error The path has no such method.
  httpRequestFor('PUT /v1/units/destroy', { body });
  // @ts-expect-error The body is missing.
  httpRequestFor('POST /v1/units/destroy');
  // @ts-expect-error The body has another schema.
  httpRequestFor('POST /v1/brake/release', { body });
  // @ts-expect-error The parameter of the path is `name`.
  httpRequestFor('GET /v1/units/{name}', { id: 'a.service' });
});
