import { freePort } from './free-port.ts';

test('no port is handed out twice, although nothing listens on it yet', async () => {
  const ports: number[] = [];
  while (ports.length < 400) ports.push(await freePort());
  expect(new Set(ports).size).toBe(400);
});
