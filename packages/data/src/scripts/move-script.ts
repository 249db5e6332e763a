import directories from './directories.sh' with { type: 'text' };
import locks from './locks.sh' with { type: 'text' };
import markers from './markers.sh' with { type: 'text' };
import move from './move.sh' with { type: 'text' };
import startCheck from './start-check.sh' with { type: 'text' };

/** The bash script that runs on both machines of a move. move.sh describes its arguments. */
export const dataMoveScript = [directories, locks, markers, startCheck, move].join('\n');

export const dataMoveSteps = [
  'lock',
  'locate',
  'send',
  'remember',
  'digest',
  'assert-unchanged',
  'retire',
  'assert-kept',
  'put-back',
  'stage-image',
  'stage',
  'assert-vacant',
  'receive',
  'unlink-staged',
  'release',
  'sync',
  'digest-staged',
  'install',
  'list-markers',
  'copy-markers',
  'assert-installed',
  'discard',
  'clean',
  'fingerprint',
  'list-crashed',
  'log',
] as const;

export type DataMoveStep = (typeof dataMoveSteps)[number];
