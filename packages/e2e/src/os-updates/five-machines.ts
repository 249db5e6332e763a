import { server } from './update-lab.ts';

/* The update that the demo shows and a test checks. */

/** In the order of `ports`. */
export const services = [
  server('single.service', '8000'),
  ...[1, 2, 3, 4, 5, 6].map((i) => server(`web@${i}.service`, '800%i', 'MaxUnavailable=0')),
];
export const ports = services.map((_, i) => 8000 + i);
export const turnOn = ['updates', 'set', 'slots=2', 'zone=rack', 'settle=2s'];

/** The metadata `rack` of a lab machine. */
export function rackOf(machine: number): string {
  return `r${Math.ceil(machine / 2)}`;
}
