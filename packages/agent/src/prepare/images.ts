import type { ContainerRuntime } from '@muster/core/interfaces/containers';
import type { VolumeCheck } from '@muster/core/model/assignment';
import { mayBeQuadlet, quadletTypeIn } from '@muster/core/quadlet/stored-text';
import type { Clock } from '@muster/core/runtime/clock';
import { parseUnitFile } from '@muster/core/unit-file/parser';
import type { Provider, UnitToPrepare } from './provider.ts';

/** Generates the service of a Quadlet file, and gets its images. */
export function imageProvider(containers: ContainerRuntime, clock: Clock): Provider {
  return {
    mayBeNeeded: mayBeQuadlet,
    need: ({ unit, write }, prepared) => {
      const { text } = prepared;
      if (!unit.endsWith('.service') || quadletTypeIn(parseUnitFile(text)) === null) return null;
      return async (attempt) => {
        const { hash, storedImage, progress, signal } = attempt;
        const volumeCheck = volumeCheckOf(prepared, clock);
        const source = { unit, hash, text: attempt.text, storedImage, volumeCheck };
        const provide = () =>
          containers.provideImages(source, (pulling) => progress({ pulling }), signal);
        // A wrong file is refused before a long pull, unless the service depends on its image.
        const needsImage = text.includes('\nImageCheck=');
        if (needsImage) await provide();
        if (write !== null) attempt.text = attempt.generated ??= await containers.generate(source);
        if (!needsImage) await provide();
      };
    },
  };
}

/** A reboot or a failover is never refused, even if the image's tag has got a new `VOLUME`. */
function volumeCheckOf(
  { text, isRunning, assignment }: UnitToPrepare,
  clock: Clock,
): VolumeCheck | undefined {
  if (assignment === null || (assignment.at ?? 0) < clock.now() - clock.monotonic())
    return undefined;
  // Every release has checked Compose services, so none of them runs with an unlisted `VOLUME`.
  const isFailover = assignment.wasUp === true && !isRunning;
  return text.includes('\n[X-Compose]\n') && !isFailover ? 'all' : assignment.volumeCheck;
}
