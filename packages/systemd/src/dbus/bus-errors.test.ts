import { SystemdRefusedError, SystemdUnavailableError } from '@muster/core/runtime/errors';
import { isNoSuchUnit, translateBusError } from './bus-errors.ts';

test.each([
  'org.freedesktop.DBus.Error.NoReply',
  'org.freedesktop.DBus.Error.Disconnected',
  'org.freedesktop.DBus.Error.ServiceUnknown',
  'org.freedesktop.DBus.Error.Spawn.ExecFailed',
])('%s counts as a missing answer', (name) => {
  expect(translateBusError('StartUnit a.service', { name, text: 'gone.' })).toEqual(
    new SystemdUnavailableError('systemd did not answer StartUnit a.service: gone'),
  );
});

test('any other error is a refusal that names the call', () => {
  const name = 'org.freedesktop.systemd1.NoSuchUnit';
  const error = translateBusError('StartUnit a.service', {
    name,
    text: 'Unit a.service not found.',
  });
  expect(error).toBeInstanceOf(SystemdRefusedError);
  expect(error).toMatchObject({
    dbusName: name,
    message: 'systemd refused StartUnit a.service: Unit a.service not found',
  });
  expect(isNoSuchUnit(error)).toBe(true);
  expect(isNoSuchUnit(translateBusError('x', { name: 'org.example.Other', text: '' }))).toBe(false);
});
