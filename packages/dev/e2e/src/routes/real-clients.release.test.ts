// needs: haproxy root:trixie
import { cpSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { Cluster } from '@muster/lab/cluster';
import { Outside } from '@muster/lab/fixtures/outside';
import { Lab, labSystems, longLease, untilText } from '@muster/lab/lab';

// `npm run test:recipes` installs socket.io and gRPC from npm, and runs this file.

jest.setTimeout(600_000);

const common = `const grpc = require('@grpc/grpc-js');
const codec = { requestSerialize: Buffer.from, requestDeserialize: String, responseSerialize: Buffer.from, responseDeserialize: String };
const service = {
  ask: { ...codec, path: '/Echo/Ask' },
  talk: { ...codec, path: '/Echo/Talk', requestStream: true, responseStream: true },
};`;

const chatServer = `new (require('socket.io').Server)(Number(process.env.PORT))
  .on('connection', (socket) => socket.on('ask', (answer) => answer(process.argv[2])));`;

const grpcServer = `${common}
const server = new grpc.Server();
server.addService(service, {
  ask: (call, done) => call.request === 'bad' ? done({ code: grpc.status.NOT_FOUND }) : done(null, process.argv[2]),
  talk: (call) => call.on('data', (text) => call.write(text)).on('end', () => call.end()),
});
server.bindAsync('0.0.0.0:' + process.env.PORT, grpc.ServerCredentials.createInsecure(), () => {});`;

/** Connects ten times with the library's defaults, and prints the version that answers each time. */
const chatClient = `const dns = require('dns');
const { lookup } = dns;
dns.lookup = (host, ...rest) => lookup(process.argv[2], ...rest);
const visit = () => new Promise((done) => {
  const socket = require('socket.io-client').io('https://chat.test');
  socket.on('connect_error', (error) => done(error.message)).on('disconnect', done);
  socket.on('connect', () => socket.emit('ask', done));
});
(async () => {
  const answers = [];
  while (answers.length < 10) answers.push(await visit());
  console.log(answers.join(' '));
  process.exit();
})();`;

/** Keeps making single calls, calls that end in an error status, and streams. Input ends it. */
const grpcClient = `${common}
const options = { 'grpc.ssl_target_name_override': 'rpc.test', 'grpc.default_authority': 'rpc.test', 'grpc.enable_http_proxy': 0 };
const client = new (grpc.makeGenericClientConstructor(service))(process.argv[2] + ':443', grpc.credentials.createSsl(), options);
const sleep = require('timers/promises').setTimeout;
const ask = (text) => require('util').promisify(client.ask).call(client, text);
const talk = async () => {
  const stream = client.talk();
  const answers = stream[Symbol.asyncIterator]();
  for (const word of ['a', 'b', 'c']) {
    stream.write(word);
    if ((await answers.next()).value !== word) throw new Error('wrong echo');
    await sleep(300);
  }
  stream.end();
  await answers.next();
  return 'stream';
};
const kinds = [() => ask('ok'), () => ask('bad').catch((error) => error.code === grpc.status.NOT_FOUND ? 'status' : Promise.reject(error)), talk];
const counts = {};
let isOver = false;
process.stdin.on('data', () => (isOver = true));
Promise.all(kinds.map(async (kind) => {
  for (; !isOver; await sleep(20)) {
    const result = await kind().catch((error) => 'failed: ' + error.message);
    if (!counts[result]) console.log(result);
    counts[result] = (counts[result] ?? 0) + 1;
  }
})).then(() => console.log(JSON.stringify(counts)));`;

describe.each(labSystems)('real clients on %s', (system) => {
  const lab = new Lab();
  const outside = new Outside(lab);
  const app = join(outside.directory, 'app');
  let address: string;
  let ca: string;

  async function must(...args: string[]): Promise<string> {
    const ran = await lab.musterctl(args);
    expect(ran).toEqual({ ...ran, status: 0 });
    return ran.stdout;
  }

  function deploy(version: string, more = ''): Promise<string> {
    const settings = { chat: 'RouteAffinity=cookie', rpc: `RouteProtocol=h2c\n${more}` };
    for (const [name, lines] of Object.entries(settings)) {
      const service = `[Service]\nExecStart=node /opt/app/${name}.cjs ${version}\n`;
      const fleet = `Files=app:/opt/app\nPorts=auto\nMinReadySec=1s\nRoute=${name}.test\n${lines}`;
      outside.write(`${name}@.service`, `${service}[X-Fleet]\n${fleet}\n`);
    }
    return must('apply', '--yes', outside.directory);
  }

  function visitTenTimes(): Promise<string> {
    const client = [process.execPath, join(app, 'visit.cjs'), address];
    return lab.net('env', `NODE_EXTRA_CA_CERTS=${ca}`, ...client);
  }

  beforeAll(async () => {
    cpSync(process.env['TEST_RECIPE_CLIENTS'] ?? '', app, {
      recursive: true,
      verbatimSymlinks: true,
    });
    const programs = { chat: chatServer, rpc: grpcServer, visit: chatClient, call: grpcClient };
    for (const [name, code] of Object.entries(programs)) outside.write(`app/${name}.cjs`, code);
    outside.write('muster.yaml', 'project: real\nunits:\n  chat@: 3\n  rpc@: 3\n');
    address = (await Cluster.up(1, { ...longLease, system }, lab)).at(1).address;
    await must('start', resolve(import.meta.dirname, '../../../../../units/proxy/proxy.service'));
    await deploy('v1');
    ca = outside.write('ca.pem', await must('routes', '--ca'));
  });

  afterAll(async () => {
    await outside.close();
    await lab.down();
  });

  test('socket.io connects each time, and gRPC fails no call in a deploy that also reloads', async () => {
    expect(await visitTenTimes()).toBe(Array(10).fill('v1').join(' '));
    const command = [process.execPath, join(app, 'call.cjs'), address];
    const { child, lines } = outside.start(command, { GRPC_DEFAULT_SSL_ROOTS_FILE_PATH: ca });
    const output = async (): Promise<string> => lines.join('\n');
    await untilText(output, /stream|failed/);
    await deploy('v2', 'RouteTimeoutSec=1min');
    child.stdin.write('\n');
    await untilText(output, /^\{/m);
    expect(lines.slice(0, -1).sort()).toEqual(['status', 'stream', 'v1', 'v2']);
    expect(await visitTenTimes()).toBe(Array(10).fill('v2').join(' '));
    process.stderr.write(`gRPC calls on ${system}: ${lines.at(-1)}\n`);
  });
});
