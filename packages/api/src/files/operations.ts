import { listFreshnessQuery } from '@muster/protocol/schemas/queries';
import * as schemas from '@muster/protocol/schemas/bundle-schemas';
import { binaryContentType } from '../http/transfer.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

const machines = ['worker', 'server'] as const;
const passedOn = ['machine-unreachable', 'no-keeper'] as const;

export const fileOperations = {
  '/v1/trees': {
    GET: {
      roles: machines,
      deployers: 'caller',
      summary: 'Lists the file bundles, their replicas and the units that use them.',
      query: listFreshnessQuery,
      responses: { 200: schemas.bundlesResponse },
    },
  },
  '/v1/trees/{digest}': {
    GET: {
      roles: machines,
      summary: 'Returns one file bundle, and the machines that have it.',
      query: listFreshnessQuery,
      responses: { 200: schemas.bundleResponse },
      errors: ['not-found'],
    },
    PUT: {
      // A server that is no replica passes an admin's request on with its own certificate.
      roles: ['server'],
      deployers: 'caller',
      summary: 'Uploads a file bundle, and responds when it is safely stored.',
      description:
        'The response comes when two keepers have the bundle, or the only reachable one. If all others are full or their musterd is stopped, one is enough after 15 s, and `warnings` says so. An upload can be repeated after any failure, and also repairs a lost bundle. After `files-few-copies`, the keepers keep trying, and the next upload sends no file again. To continue with one replica, stop musterd on the keepers that do not fetch. Start it again after the upload, or their units move after `agent.away`. A server calls this only to forward an upload.',
      query: schemas.bundleUploadQuery,
      body: schemas.bundleUploadStream,
      bodyType: binaryContentType,
      responses: { 200: schemas.bundleStoredResponse },
      errors: [
        ...passedOn,
        'conflict',
        'files-few-copies',
        'files-mismatch',
        'files-no-space',
        'older-version',
        'store-full',
        'tree-missing',
      ],
    },
  },
  '/v1/trees/{digest}/manifest': {
    GET: {
      roles: machines,
      deployers: 'tree',
      summary: 'Returns the manifest of a file bundle.',
      query: schemas.localBundleQuery,
      contentType: binaryContentType,
      responses: { 200: schemas.gzippedManifestBody },
      errors: ['machine-unreachable', 'not-found'],
    },
  },
  '/v1/trees/{digest}/missing': {
    POST: {
      roles: machines,
      isReadOnly: true,
      deployers: 'caller',
      summary: 'Selects the files of a manifest that an upload must include. Nothing is stored.',
      query: schemas.localBundleQuery,
      body: schemas.gzippedManifestBody,
      bodyType: binaryContentType,
      contentType: binaryContentType,
      responses: { 200: schemas.fileSelectionBitmap },
      errors: passedOn,
    },
  },
  '/v1/trees/{digest}/read': {
    POST: {
      roles: machines,
      isReadOnly: true,
      deployers: 'tree',
      summary: 'Downloads selected files of a bundle.',
      description:
        'A machine sends four streams at a time to workers, at most three of them to the same one, and four to all other callers. Further requests fail with `busy`.',
      query: schemas.localBundleQuery,
      body: schemas.fileSelectionBitmap,
      bodyType: binaryContentType,
      contentType: binaryContentType,
      responses: { 200: schemas.bundleContentStream },
      errors: ['files-mismatch', 'machine-unreachable', 'not-found'],
    },
  },
} as const satisfies OperationsByPath;
