import { inlineQuadletServices } from './adapt-service.ts';

test.each([
  ['Once=no', true],
  ['Once=yes', false],
])('with %s, the end of a container by SIGTERM is a success: %s', (option, isSuccess) => {
  const text = `[Service]\nType=oneshot\nExecStart=/usr/bin/podman run job\n[X-Fleet]\n${option}\n`;
  const adapted = inlineQuadletServices('job.service', new Map([['job.service', text]]));
  expect(adapted.includes('SuccessExitStatus=143')).toBe(isSuccess);
});
