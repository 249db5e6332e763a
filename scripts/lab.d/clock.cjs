// `scripts/lab clock` preloads this into a musterd. It shifts Date by the seconds in /etc/lab-clock.
const { subscribe } = require('node:diagnostics_channel');
const { readFileSync } = require('node:fs');

const readShiftMs = () => 1000 * Number(readFileSync('/etc/lab-clock', 'utf8'));
let shiftMs = readShiftMs();
setInterval(() => (shiftMs = readShiftMs()), 200).unref();

const realNow = Date.now;
Date.now = () => realNow() + shiftMs;
globalThis.Date = new Proxy(Date, {
  construct: (target, args, newTarget) =>
    Reflect.construct(target, args.length === 0 ? [Date.now()] : args, newTarget),
});

// Machines compare their clocks by this header, which Node fills without the global Date.
subscribe('http.server.request.start', ({ response }) =>
  response.setHeader('Date', new Date().toUTCString()),
);
