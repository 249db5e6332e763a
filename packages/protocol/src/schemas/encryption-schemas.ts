import * as Type from '@sinclair/typebox';
import { tunnelStages } from '@muster/core/model/encryption';
import { origin, snapshotResponse } from './common-responses.ts';
import { enumOf, nullable, strictObject, stringList } from './schema.ts';

export const encryptionPatch = strictObject({
  isOn: Type.Boolean({ description: 'Sends the traffic between machines through WireGuard.' }),
});

export const encryptionResponse = snapshotResponse('Encryption', {
  isOn: nullable(Type.Boolean(), { description: 'null: nobody has chosen, so it is off.' }),
  state: enumOf(['off', 'turning-on', 'on', 'turning-off']),
  stage: enumOf(tunnelStages, {
    description: 'Machines first accept the tunnel, then send through it, and then require it.',
  }),
  origin: nullable(origin),
  refusal: stringList('Why the leader has reverted the last request to turn it on.'),
  waitingFor: stringList(
    'The host names of the machines that have not applied or probed the stage.',
  ),
  unattended: stringList('The machines in the tunnel on which musterd does not run.'),
  problems: stringList('The machines whose tunnel fails, and the pairs that are cut off.'),
});
