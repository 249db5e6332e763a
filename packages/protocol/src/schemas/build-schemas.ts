import * as Type from '@sinclair/typebox';
import { bundleDigest } from './bundle-schemas.ts';
import { projectName } from './project-schemas.ts';
import { machineId } from './requests.ts';
import {
  namedObject,
  namedRequest,
  nullable,
  nullableString,
  nullableUint,
  strictObject,
  stringList,
  uint,
} from './schema.ts';

/** The schemas for builds. */

export const buildLimitsResponse = namedObject('BuildLimits', {
  machines: stringList('The ids of the present machines on which the project may build.'),
  memoryBytes: uint({ description: 'The greatest memory limit of a build.' }),
  cache: Type.Optional(
    Type.String({ description: "The name of the cache's folder, if it is not the project's." }),
  ),
});

export const builderRequest = namedRequest('BuilderRequest', {
  id: Type.String({
    description: '8 random digits of `0-9a-f`. The unit is named `build_PROJECT_ID.service`.',
    pattern: '^[0-9a-f]{8}$',
    fault: () => 'must be 8 digits of 0-9a-f',
  }),
  machine: machineId,
  memoryBytes: uint({ minimum: 1024 ** 2, description: 'The memory limit.' }),
  files: Type.Array(strictObject({ digest: bundleDigest, destination: Type.String() }), {
    description: 'The uploads that the build sees, each at its own path below `/srv`.',
    maxItems: 32,
  }),
  hiddenVariables: Type.Optional(
    stringList("The build gets the project's variables except these. Without it, it gets none."),
  ),
});

export const builderResponse = namedObject('Builder', { revision: uint() });

const text = (description: string, maxLength = 4096) =>
  Type.String({
    description,
    maxLength,
    pattern: '^[^\\u0000]*$',
    fault: () => 'must be a text without NUL, and not too long',
  });
const names = (description: string) =>
  Type.Array(text('A name.'), { description, maxItems: 10_000 });

const plainWord = (description: string, pattern: string) =>
  Type.String({ description, pattern, maxLength: 255, fault: () => `must match ${pattern}` });

const imageJob = strictObject(
  {
    name: plainWord('Tells the images of a project apart in its cache.', '^[0-9a-f]{12}$'),
    dockerfile: text('The text of the Dockerfile.', 100_000),
    target: nullable(text('The stage that is built.')),
    args: Type.Array(text('`NAME=VALUE`.'), { description: 'Build arguments.', maxItems: 1000 }),
    declaredArgs: names('The names after `ARG`. A passed variable with such a name sets it.'),
    secrets: names('The ids of the secret mounts, which passed variables fill.'),
    authFile: nullable(plainWord('The login for private base images.', '^/[\\w/.@+-]+$')),
  },
  {
    description:
      "With this, root's podman builds the sources in place of `command`. It is for admins only.",
  },
);

export const buildJob = strictObject(
  {
    architecture: text('The architecture of the machine that builds.'),
    command: text('A line for `sh -ec`.', 256 * 1024),
    image: Type.Optional(imageJob),
    files: Type.Array(
      strictObject({
        digest: bundleDigest,
        destination: Type.String({
          pattern: '^[/%][^\\u0000-\\u001f]*$',
          fault: () => 'must be an absolute path',
        }),
      }),
      {
        description:
          'The stored uploads that the build sees. The sources are at `/srv/muster-sources`.',
        maxItems: 256,
      },
    ),
    variablePatterns: names('The `variables:` of muster.yaml.'),
    variables: strictObject(
      {
        passed: names('The variables that match a pattern.'),
        hidden: names('The others, unless none matches.'),
        fingerprint: nullableString('That of the passed variables, or null if there are none.'),
      },
      {
        description:
          'The variables from which the keys were computed. The build fails if they have changed.',
      },
    ),
    memoryBytes: nullable(uint({ minimum: 1024 ** 2 }), {
      description: 'The memory limit. With null, it depends on the machine.',
    }),
    timeoutMs: uint({ minimum: 1000, maximum: 24 * 3600_000 }),
    rebuild: Type.Boolean({
      description: 'Starts a new build with an empty cache, whatever is stored or running.',
    }),
    outputs: Type.Array(
      strictObject({
        key: bundleDigest,
        path: text("A path in the build's working directory, which itself is the empty text."),
        label: text('The name of the output in messages.'),
      }),
      {
        description: 'What is stored after the build, and under which download keys.',
        minItems: 1,
        maxItems: 1000,
      },
    ),
    unusableDigests: Type.Array(bundleDigest, {
      description: 'Stored uploads that do not count as an output, although they have its key.',
      maxItems: 1000,
    }),
  },
  { title: 'BuildJob' },
);

export const builtOutput = namedObject('BuiltOutput', {
  key: Type.String(),
  digest: Type.String(),
  downloads: stringList('The download keys with which the upload is stored.'),
  warnings: stringList('Those of an upload, such as that only one machine keeps the files.'),
});

export const buildCaller = namedRequest('BuildCaller', {
  name: Type.String({ description: 'The name in the certificate, or the claimed one.' }),
  by: Type.String({ description: 'The name for events.' }),
  generation: nullableUint('That of the certificate, if there is one.'),
  deployerOf: nullableString('The project or pool of a deployer, and null for an admin.'),
});

const followerId = Type.String({
  description: '16 random digits of `0-9a-f`. A request with a known id starts no second build.',
  pattern: '^[0-9a-f]{16}$',
  fault: () => 'must be 16 digits of 0-9a-f',
});

export const buildRequest = namedRequest('BuildRequest', {
  follower: followerId,
  job: buildJob,
  resume: Type.Optional(
    strictObject(
      { build: Type.String(), server: Type.String(), offset: uint() },
      { description: 'From the lines `started` and `log` of an earlier response.' },
    ),
  ),
});

export const buildLine = Type.Union(
  [
    Type.Object({
      type: Type.Literal('started'),
      build: Type.String({ description: 'If this differs from `resume`, the log begins anew.' }),
      server: Type.String({ description: 'The machine that drives the build.' }),
      isAttached: Type.Boolean({ description: 'Another follower has started it.' }),
    }),
    Type.Object({
      type: Type.Literal('log'),
      lines: Type.Array(Type.String()),
      offset: uint({ description: 'The number of lines up to here.' }),
    }),
    Type.Object({
      type: Type.Literal('progress'),
      text: nullableString('What the build waits for. This line comes at least every 5 s.'),
    }),
    Type.Object({ type: Type.Literal('done'), outputs: Type.Array(builtOutput), revision: uint() }),
    Type.Object({
      type: Type.Literal('failed'),
      message: Type.String(),
      isInterrupted: Type.Boolean({ description: 'The same sources may succeed the next time.' }),
    }),
    Type.Object({
      type: Type.Literal('error'),
      status: uint(),
      code: Type.String({ description: 'An error code of this API.' }),
      message: Type.String(),
    }),
  ],
  { title: 'BuildLine' },
);

export const cancelBuildsQuery = Type.Object({ follower: Type.Optional(followerId) });

export const buildsCanceledResponse = namedObject('BuildsCanceled', {
  canceled: uint(),
  unreachable: stringList('The servers that have not answered, and may still drive a build.'),
});

export const localBuildRequest = namedRequest('LocalBuildRequest', {
  project: projectName,
  caller: buildCaller,
  request: buildRequest,
});

export const localCancelRequest = namedRequest('LocalCancelRequest', {
  project: projectName,
  caller: buildCaller,
  follower: Type.Optional(followerId),
});
