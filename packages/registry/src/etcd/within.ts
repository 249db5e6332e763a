/**
 * Rejects if there is no answer within `limitMs`. Changes of the wall clock do not affect this
 * limit.
 */
export function within<T>(limitMs: number, call: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(
      () => reject(new Error(`no answer for ${Math.round(limitMs)} ms`)),
      limitMs,
    );
    void call.then(resolve, reject).finally(() => clearTimeout(timer));
  });
}
