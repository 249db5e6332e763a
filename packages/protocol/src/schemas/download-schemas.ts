import * as Type from '@sinclair/typebox';
import { npmTarballUrl } from '@muster/core/files/sources';
import { bundleDigest } from './bundle-schemas.ts';
import { namedRequest, objectList, uint } from './schema.ts';

export const downloadRequest = namedRequest('DownloadRequest', {
  url: Type.String({
    description: 'The URL of a package in the npm registry.',
    pattern: npmTarballUrl.source,
    maxLength: 1024,
    fault: () => 'must be https://registry.npmjs.org/NAME/-/NAME-VERSION.tgz',
  }),
  sha256: Type.String({
    description: 'The checksum of the archive.',
    pattern: '^[0-9a-f]{64}$',
    fault: () => 'must be 64 digits of 0-9a-f',
  }),
  unpack: Type.String({
    description: 'The folder of the archive that becomes the upload, or an empty text for all.',
    maxLength: 1024,
  }),
});

/** A download answers with lines of JSON. The last one is `done` or `error`. */
export const downloadLine = Type.Union(
  [
    Type.Object(
      { type: Type.Literal('downloading'), bytes: uint() },
      { description: 'This line is sent after each second in which bytes have arrived.' },
    ),
    Type.Object(
      { type: Type.Literal('storing') },
      { description: 'This line is sent each second once the archive has arrived.' },
    ),
    Type.Object({
      type: Type.Literal('done'),
      digest: bundleDigest,
      programs: objectList('The compiled programs among the files.', {
        path: Type.String(),
        platform: Type.String(),
      }),
    }),
    Type.Object({ type: Type.Literal('error'), code: Type.String(), message: Type.String() }),
  ],
  { title: 'DownloadLine' },
);
