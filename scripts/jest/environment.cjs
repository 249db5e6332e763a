const path = require('node:path');
const { constants, createContext } = require('node:vm');
const { ModernFakeTimers } = require('@jest/fake-timers');
const { ModuleMocker } = require('jest-mock');
const { installCommonGlobals } = require('jest-util');
const createLoader = require('./load-modules.cjs');

/**
 * Creates the global object of this worker's tests. jest's environment `node` would wrap it in a
 * proxy, which makes each use of `Map` or `Promise` a slow call.
 */
function createGlobal({ cacheDirectory, globals }) {
  const global = createContext(constants.DONT_CONTEXTIFY);
  for (const name of Object.getOwnPropertyNames(globalThis)) {
    if (!(name in global)) lend(global, name);
  }
  // Node's own functions return these types, so `instanceof` needs Node's constructors.
  Object.assign(global, { global, ArrayBuffer, Uint8Array });
  global.requireFrom = createLoader(global, path.join(cacheDirectory, 'muster-modules'));
  installCommonGlobals(global, globals, 'off');
  return { global, baseProcess: global.process };
}

let worker;

/**
 * All test files of a worker use one global object, so that they can share the loaded modules. Each
 * file gets its own `process.env`, and the globals that it or jest has added are removed after it.
 */
module.exports = class SharedEnvironment {
  #globalsBefore;

  constructor({ projectConfig }) {
    // With `--watch`, this process lives on, and the next run has to load the changed modules.
    const run = process.env.TEST_RUN_DIRECTORY;
    if (worker === undefined || worker.run !== run)
      worker = { run, ...createGlobal(projectConfig) };
    const { global, baseProcess } = worker;
    this.#globalsBefore = new Set(Reflect.ownKeys(global));
    global.process = Object.assign(Object.create(baseProcess), { env: { ...process.env } });
    this.global = global;
    this.context = global;
    this.moduleMocker = new ModuleMocker(global);
    this.fakeTimers = null;
    this.fakeTimersModern = new ModernFakeTimers({ config: projectConfig, global });
  }

  async setup() {}

  async teardown() {
    this.fakeTimersModern?.dispose();
    this.fakeTimersModern = null;
    this.context = null;
    this.moduleMocker.restoreAllMocks();
    for (const key of Reflect.ownKeys(this.global)) {
      if (!this.#globalsBefore.has(key)) Reflect.deleteProperty(this.global, key);
    }
  }

  getVmContext() {
    return this.context;
  }
};

/** Gives `global` one of Node's globals. Node loads some, such as `fetch`, on their first use. */
function lend(global, name) {
  Object.defineProperty(global, name, {
    configurable: true,
    get: () => globalThis[name],
    set(value) {
      Object.defineProperty(global, name, { value, writable: true });
    },
  });
}
