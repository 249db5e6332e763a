import { ResourceCache } from './allocated-resources.ts';

test.each(['[Service]\nMemoryMax=1G\n', '[X-Fleet]\nMemoryReservation=%iG\n'])(
  'an instance reserves the same whichever was read before it: %j',
  (text) => {
    const cache = new ResourceCache();
    cache.needsOf('a@1.service', 'hash', text);
    expect(cache.needsOf('a@2.service', 'hash', text)).toEqual(
      new ResourceCache().needsOf('a@2.service', 'hash', text),
    );
  },
);
