import { needsRestart } from '../unit-file/compare.ts';
import { parseUnitFile } from '../unit-file/parser.ts';
import { neededImages } from './images.ts';
import { imagePinsOf, withImagePins } from './pinned-images.ts';

const [tag, digest] = ['r.test:5000/db:16', `sha256:${'a'.repeat(64)}`];

describe.each([`Image=${tag}`, `Image=db.image\n[X-File db.image Image]\nImage=${tag}`])(
  '%j',
  (lines) => {
    const file = parseUnitFile(`[Container]\nPull=newer\n${lines}\n`);

    test.each([true, false])('a pin decides the image, and restarts the unit: %s', (restarts) => {
      const pinned = { options: withImagePins(file.options, [{ tag, digest, restarts }]) };
      expect(needsRestart(file, pinned)).toBe(restarts);
      expect(imagePinsOf(pinned)).toEqual([{ tag, digest, restarts }]);
      expect(neededImages(pinned, 'db.service')).toMatchObject([
        { source: `r.test:5000/db@${digest}`, policy: 'missing' },
      ]);
      expect(withImagePins(pinned.options, [])).toEqual(file.options);
    });

    test('the pin of another tag is dropped', () => {
      expect(withImagePins(file.options, [{ tag: `${tag}.1`, digest, restarts: true }])).toEqual(
        file.options,
      );
    });
  },
);
