import { listFreshnessQuery } from '@muster/protocol/schemas/queries';
import * as schemas from '@muster/protocol/schemas/tree-schemas';
import { binaryContentType } from '../http/transfer.ts';
import type { OperationsByPath } from '../v1/openapi.ts';

const machines = ['worker', 'server'] as const;
const passedOn = ['machine-unreachable', 'no-keeper'] as const;

export const fileOperations = {
  '/v1/trees': {
    GET: {
      roles: machines,
      deployers: 'caller',
      summary: 'The trees of files, their keepers, and the units that use them.',
      query: listFreshnessQuery,
      responses: { 200: schemas.treesResponse },
    },
  },
  '/v1/trees/{digest}': {
    GET: {
      roles: machines,
      summary: 'One tree, and the machines that have it.',
      query: listFreshnessQuery,
      responses: { 200: schemas.treeResponse },
      errors: ['not-found'],
    },
    PUT: {
      // A server that is no keeper passes an admin's request on with its own certificate.
      roles: ['server'],
      deployers: 'caller',
      summary: 'Stores a tree on a keeper, and answers when it is safe.',
      query: schemas.treeUploadQuery,
      body: schemas.treeUploadStream,
      bodyType: binaryContentType,
      responses: { 200: schemas.treeStoredResponse },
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
      summary: 'The list of the files, folders and links of a tree.',
      query: schemas.localTreeQuery,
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
      summary: 'The files of a manifest that an upload has to bring. Nothing is stored.',
      query: schemas.localTreeQuery,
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
      summary: 'The contents of selected files. A machine sends only a few such streams at once.',
      query: schemas.localTreeQuery,
      body: schemas.fileSelectionBitmap,
      bodyType: binaryContentType,
      contentType: binaryContentType,
      responses: { 200: schemas.treeContentStream },
      errors: ['files-mismatch', 'machine-unreachable', 'not-found'],
    },
  },
} as const satisfies OperationsByPath;
