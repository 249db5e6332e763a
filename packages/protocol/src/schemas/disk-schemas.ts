import * as Type from '@sinclair/typebox';
import {
  enumOf,
  namedObject,
  nullableString,
  nullableUint,
  objectList,
  optionalString,
  optionalTrue,
  uint,
} from './schema.ts';

export const diskUsageResponse = namedObject('DiskUsage', {
  path: Type.String({ description: "musterd's state directory. The sizes are of its disk." }),
  totalBytes: uint(),
  freeBytes: uint(),
  reserveBytes: uint({ description: '`machine.reserve.disk`.' }),
  parts: objectList('The largest come first.', {
    kind: enumOf(['revisions', 'cache', 'data', 'copy', 'images', 'backups', 'undo', 'journal']),
    owner: nullableString('The project of revisions and caches, or the unit of data and copies.'),
    path: Type.String(),
    bytes: nullableUint('Null if it could not be measured.'),
    error: optionalString('Why it could not be measured.'),
    isOnOtherDisk: optionalTrue('It is on another file system than the state directory.'),
    advice: optionalString('How to remove it, or why it should stay.'),
  }),
});

export const diskFreedResponse = namedObject('DiskFreed', {
  cacheBytes: uint({ description: 'The size of the removed caches and unused images.' }),
  bundleBytes: uint({ description: 'The size of the removed files of revisions.' }),
});

export const expiredRevisionsResponse = namedObject('ExpiredRevisions', {
  projects: objectList('The projects that have lost revisions.', {
    project: Type.String(),
    revisions: Type.Array(uint()),
  }),
});
