import * as Type from '@sinclair/typebox';
import { unitName } from './requests.ts';
import { boundedRequestArray, objectList, strictObject } from './schema.ts';

export const imageQueryRequest = strictObject({
  unit: unitName,
  file: Type.String({ description: 'The Quadlet file. The unit need not exist.' }),
  pull: Type.Boolean({ description: 'Asks the registry which image each tag names now.' }),
  near: Type.Optional(unitName),
});

export const imageDigestsRequest = strictObject({
  unit: unitName,
  file: imageQueryRequest.properties.file,
  near: Type.Optional(unitName),
  project: Type.String({ description: 'The project that the unit is for.' }),
});

export const imageDigestsResponse = Type.Object({
  images: Type.Array(Type.String(), {
    description: '`TAG@DIGEST` for each tag that can be pinned.',
  }),
});

export const localImageQueryRequest = strictObject({
  ...imageQueryRequest.properties,
  withDigests: Type.Optional(
    Type.Boolean({ description: 'Finds the digests that the tags have here.' }),
  ),
  logins: boundedRequestArray(strictObject({ name: Type.String(), value: Type.String() }), {}),
});

export const imagesResponse = Type.Object({
  images: objectList('Images that are neither on the machine nor in a registry are left out.', {
    source: Type.String({ description: 'The name in the file.' }),
    id: Type.String(),
    digest: Type.Optional(
      Type.String({ description: 'Set for a tag, with `pull` or `withDigests`.' }),
    ),
    isNew: Type.Boolean({ description: 'The unit has had another image under this name.' }),
    volumes: Type.Array(Type.String(), { description: 'The paths of `VOLUME`.' }),
  }),
});
