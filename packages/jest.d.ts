// jest has this function, but @types/jest does not declare it yet.
declare namespace jest {
  /** With `nextAsync`, fake time jumps to the next timer whenever nothing else is left to do. */
  function setTimerTickMode(config: { mode: 'manual' | 'nextAsync' }): void;
}
