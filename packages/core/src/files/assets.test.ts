import { mergeEarlierAssets } from './assets.ts';
import { makeManifest } from './manifest.ts';
import type { Manifest, ManifestEntry } from './manifest.ts';

/** `a/` is a folder, `a>b` a link, and `a` a file whose size tells the bundles apart. */
function bundle(size: number, names: string): Manifest {
  const entries = ['/', ...names.split(' ')].map((name): ManifestEntry => {
    const [path = '', target] = name.split('>');
    if (name.endsWith('/')) return { type: 'folder', path: name.slice(0, -1) };
    if (target !== undefined) return { type: 'link', path, target };
    return { type: 'file', path, size, sha256: '0'.repeat(64), isExecutable: false };
  });
  return makeManifest(entries);
}

const filesOf = ({ entries }: Manifest): string[] =>
  entries.flatMap((entry) => (entry.type === 'file' ? `${entry.path}@${entry.size}` : []));

test('own files win, then newer ones, and nothing outside the folder is kept', () => {
  const earlier = [bundle(2, 's/ s/a s/b s2 server'), bundle(1, 's/ s/b s/c/ s/c/d')];
  const merged = mergeEarlierAssets(
    bundle(3, 's/ s/a'),
    earlier.map((manifest) => ({ manifest, from: 's', to: 's' })),
  );
  expect(filesOf(merged)).toEqual(['s/a@3', 's/b@2', 's/c/d@1']);
});

test('nothing is put below an own file or link, and no link may leave the bundle', () => {
  const own = bundle(2, 'a b>/etc');
  const manifest = bundle(1, 's/ s/a/ s/a/x s/b/ s/b/x s/up>../x');
  expect(mergeEarlierAssets(own, [{ manifest, from: 's', to: '' }])).toBe(own);
});

test('the folder may be a link, or the top of a bundle', () => {
  const earlier = [{ manifest: bundle(1, 'old'), from: '', to: 's' }];
  const merged = mergeEarlierAssets(bundle(2, 'real/ real/new s>real'), earlier);
  expect(filesOf(merged)).toEqual(['real/new@2', 'real/old@1']);
});
