import { useEffect, useState } from 'preact/hooks';
import type { UnitWriteRequest, UnitsWrittenBody } from '@muster/protocol/bodies';
import { messageOf, requestJson } from '../live/requests.ts';
import type { Unit } from '../model/cluster.ts';
import { formatTimeOfDay, pluralize } from '../model/text.ts';
import { ErrorMessage } from './text.tsx';

type Verb = 'Restart' | 'Start' | 'Stop';

const changes: Readonly<Record<Verb, Omit<UnitWriteRequest, 'name'>>> = {
  Restart: { restart: true },
  Start: { desiredState: 'launched', startFailed: true },
  Stop: { desiredState: 'loaded' },
};

/** The start, stop and restart buttons. The shown state changes only when systemd reports it. */
export function UnitButtons({ unit: { body, copies } }: { unit: Unit }) {
  const [unconfirmed, setUnconfirmed] = useState<Verb | null>(null);
  const [outcome, setOutcome] = useState<{ note?: string; problem?: string; isBusy?: true }>({});
  useEffect(() => setUnconfirmed(null), [body.desiredState]);
  const send = async (verb: Verb): Promise<void> => {
    setUnconfirmed(null);
    setOutcome({ note: 'Sending …', isBusy: true });
    try {
      const { units } = await requestJson<UnitsWrittenBody>('v1/units', {
        units: [{ name: body.name, ...changes[verb] }],
      });
      if (units[0]?.result === 'conflict')
        throw new Error('others keep changing the unit; try again');
      setOutcome({ note: `${verb} requested at ${formatTimeOfDay(Date.now())}.` });
    } catch (error) {
      setOutcome({ problem: `${verb}: ${messageOf(error)}` });
    }
  };
  const press = (verb: Verb): void => {
    if (outcome.isBusy) return;
    if (verb === unconfirmed) setUnconfirmed(null);
    else if (verb === 'Stop' || (verb === 'Restart' && copies.length > 1)) setUnconfirmed(verb);
    else void send(verb);
  };
  // The pressed button becomes Cancel, so that a double click or a repeated key changes nothing.
  const button = (verb: Verb) => (
    <button onClick={() => press(verb)}>{verb === unconfirmed ? 'Cancel' : verb}</button>
  );
  return (
    <div class="buttons">
      {body.desiredState !== 'inactive' && button('Restart')}
      {button(body.desiredState === 'launched' ? 'Stop' : 'Start')}
      {unconfirmed && (
        <button class="danger" onClick={() => void send(unconfirmed)}>
          Yes, {unconfirmed.toLowerCase()} it
          {copies.length > 1 && ` on ${pluralize(copies.length, 'machine')} at once`}
        </button>
      )}
      <span class="quiet" role="status">
        {unconfirmed === 'Stop' ? 'It stays loaded.' : outcome.note}
      </span>
      <ErrorMessage of={outcome.problem} />
    </div>
  );
}
