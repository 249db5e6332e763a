/**
 * A transformer for large libraries. jest would compile and run them anew for each test file. With
 * this, Node loads them once in each process. `requireOnce` comes from environment.cjs.
 * Such a library has other classes than the test, so `instanceof` fails between the two.
 */
module.exports = {
  process: () => ({ code: 'module.exports = requireOnce(__filename);' }),
};
