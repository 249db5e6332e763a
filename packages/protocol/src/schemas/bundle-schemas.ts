import * as Type from '@sinclair/typebox';
import { machine, revision, snapshotResponse } from './common-responses.ts';
import { listFreshnessQuery } from './queries.ts';
import {
  enumOf,
  namedObject,
  nullable,
  nullableString,
  objectList,
  stringList,
  uint,
} from './schema.ts';

/** The digest that identifies a bundle of `Files=`. */

export const bundleDigest = Type.String({
  description: 'The digest of an upload, as 64 hex digits.',
  pattern: '^[0-9a-f]{64}$',
  fault: () => 'must be 64 hex digits in lower case',
});

const bundleFields = {
  digest: Type.String(),
  bytes: uint({ description: 'The sum of the sizes of its files.' }),
  files: uint(),
  isSafe: Type.Boolean({ description: 'Whether it has had enough replicas for a unit to use it.' }),
  needsUpload: Type.Boolean({
    description: 'True if it is not safe, or no running machine has a replica.',
  }),
  downloads: stringList(
    'For each URL from which it was downloaded, a hash of the checksum and the options.',
  ),
};

export const bundlesResponse = snapshotResponse('Trees', {
  keepers: objectList('The machines that store a replica of every upload.', {
    machine,
    hostname: nullable(Type.String()),
    isPresent: Type.Boolean(),
  }),
  trees: objectList('Sorted by digest.', {
    ...bundleFields,
    keepers: Type.Array(machine, { description: 'The machines that have a replica of it.' }),
    machines: uint({ description: 'How many machines have it, including its replicas.' }),
    usedBy: objectList('Empty if only earlier revisions name it, or nothing does.', {
      unit: Type.String({ description: 'A template stands for its instances.' }),
      destination: Type.String({
        description: 'The destination, or the relative path that names the upload.',
      }),
    }),
    revisions: Type.Optional(
      objectList(
        'The stored revisions that name it. Absent if `usedBy` is not empty, or none does.',
        {
          project: Type.String(),
          number: uint(),
        },
      ),
    ),
  }),
  isChecked: Type.Optional(Type.Boolean({ description: 'True in the response to `check`.' })),
});

export const bundleCheckQuery = Type.Object({
  check: Type.Optional(
    Type.String({
      description:
        'Up to 100 digests, separated by commas. Only these uploads are listed, and `needsUpload` is also true if no machine can read the manifest.',
      pattern: '^[0-9a-f]{64}(,[0-9a-f]{64}){0,99}$',
      fault: () => 'must be up to 100 digests of 64 hex digits, with commas',
    }),
  ),
});

export const bundlesQuery = Type.Object({
  ...listFreshnessQuery.properties,
  ...bundleCheckQuery.properties,
});

export const bundleResponse = snapshotResponse('Tree', {
  ...bundleFields,
  holders: objectList('The reachable machines that have it, those with replicas first.', {
    machine,
    apiUrl: nullableString('null: it has no TCP address.'),
    isKeeper: Type.Boolean(),
  }),
});

export const bundleStoredResponse = namedObject('TreeStored', {
  revision,
  digest: Type.String(),
  machines: uint({ description: 'How many machines have it by now.' }),
  warnings: Type.Array(Type.String()),
});

const local = Type.Optional(
  enumOf(['true', 'false'], {
    description: '`true`: the request is not forwarded to another machine.',
  }),
);

export const localBundleQuery = Type.Object({ local });

/** A download key is a hash, which a server prefixes with the project for a deployer. */
const download = '([a-z0-9-]{1,63}:)?[0-9a-f]{64}';

export const bundleUploadQuery = Type.Object({
  local,
  deployerOf: Type.Optional(
    Type.String({
      description:
        "A server that forwards a deployer's upload names its project. Only revisions of that project expire to make room.",
      pattern: '^[a-z0-9-]{1,63}$',
      fault: () => 'must be the name of a project',
    }),
  ),
  downloads: Type.Optional(
    Type.String({
      description:
        "Up to 32 hashes, separated by commas, to add to the upload's `downloads`, of which the last 32 are kept. Those of a deployer are stored as `PROJECT:HASH`, and count only for that project's deployers.",
      pattern: `^${download}(,${download}){0,31}$`,
      fault: () => 'must be up to 32 hashes of 64 hex digits, with commas',
    }),
  ),
});

const binary = (description: string): Type.TString => Type.String({ description });

export const gzippedManifestBody = binary('The manifest, compressed with gzip.');
export const fileSelectionBitmap = binary(
  'One bit for each entry of the manifest, the lowest first.',
);
export const bundleContentStream = binary(
  'The selected files, one after the other, in one gzip stream.',
);
export const bundleUploadStream = binary(
  'The length of the compressed manifest in 4 bytes, big-endian; that manifest; a selection; the selected files in one gzip stream.',
);
