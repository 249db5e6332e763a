import { ApiFixture } from '../testing/fixture.ts';
import { fleetDiscoveryDocument } from './discovery.ts';

let fixture: ApiFixture;
beforeAll(async () => {
  fixture = await ApiFixture.open();
});
afterAll(() => fixture.close());

const methods = Object.values(fleetDiscoveryDocument.resources).flatMap((each) =>
  Object.values(each.methods),
);
const routes = [...new Set(methods.map(({ path }) => path))];

test.each(methods)('$id is served as described', async ({ httpMethod, path }) => {
  const url = `/${fleetDiscoveryDocument.servicePath}${path.replace('{unitName}', 'no.service')}`;
  const { status } = await fixture.request(httpMethod, url);
  // A PUT or PATCH request without a body is refused, but not because of its method or path.
  const expected = { GET: [200, 404], DELETE: [404], PUT: [415], PATCH: [400] }[httpMethod];
  expect(expected).toContain(status);
});

test.each(routes)('every method of %s is described', async (path) => {
  const url = `/${fleetDiscoveryDocument.servicePath}${path.replace('{unitName}', 'no.service')}`;
  const { headers, status } = await fixture.request('POST', url);
  const described = methods.filter((method) => method.path === path);
  expect(status).toBe(405);
  expect(new Set(headers.allow?.split(', '))).toEqual(
    new Set(described.map(({ httpMethod }) => httpMethod)),
  );
});

test('exactly the schemas that are referenced exist', () => {
  const references = JSON.stringify(fleetDiscoveryDocument).matchAll(/"\$ref":"(\w+)"/g);
  const names = [...references].map(([, name]) => name);
  expect(new Set(names)).toEqual(new Set(Object.keys(fleetDiscoveryDocument.schemas)));
});

test('the document has the fields that client generators need', () => {
  expect(fleetDiscoveryDocument).toMatchObject({
    kind: 'discovery#restDescription',
    discoveryVersion: 'v1',
    id: 'fleet:v1',
    rootUrl: '$ENDPOINT/',
    servicePath: 'fleet/v1/',
  });
  const parameters = methods.flatMap((method) =>
    [...method.path.matchAll(/\{(\w+)\}/g)].map((p) => [method, p[1]] as const),
  );
  for (const [method, name = ''] of parameters) {
    expect(method.parameters).toHaveProperty(name, expect.objectContaining({ location: 'path' }));
  }
});
