// lab: 60 s
// needs: root:podman
import { podmanCluster, putFiles, registry } from '@muster/lab/fixtures/podman-cluster';
import { Lab, longLease, testLabName, untilText } from '@muster/lab/lab';

jest.setTimeout(600_000);

const lab = new Lab(testLabName('dkr'));
const sh = (command: string): Promise<string> => lab.sh(1, command);
const ctl = (args: string): Promise<string> => sh(`musterctl ${args} 2>&1`);
const inside = (service: string, command: string): Promise<string> =>
  sh(`podman exec systemd-${service} sh -c '${command}'`);
const invocationOf = (unit: string): Promise<string> =>
  sh(`systemctl show -P InvocationID ${unit}`);
const common = { image: `${registry}/web:1`, init: true, 'x-muster': { MinReadySec: 0 } };
const app = {
  ...common,
  image: `${registry}/app:16`,
  ports: ['8080:80'],
  volumes: ['/data'],
  restart: 'always',
};

async function apply(name: string, services: object, flags = ''): Promise<string> {
  await putFiles(lab, 1, { [`/srv/${name}/compose.yaml`]: JSON.stringify({ name, services }) });
  return ctl(`apply --yes --timeout 200 ${flags} /srv/${name}`);
}

/** Publishes `app:16` as Docker Hub would: as an index of OCI images, here with a HEALTHCHECK. */
async function pushApp(version: string): Promise<string> {
  const config = {
    Cmd: ['/bin/busybox', 'httpd', '-f'],
    Volumes: { '/data': {}, '/config': {} },
    Healthcheck: { Test: ['CMD-SHELL', 'x=/index.html; test -s "$x"'], Interval: 5e9 },
  };
  const rootfs = { type: 'layers', diff_ids: ['sha256:LAYER'] };
  const history = [
    { created_by: 'COPY . /' },
    { created_by: 'HEALTHCHECK &{...}', empty_layer: true },
  ];
  const architecture = process.arch.replace('x64', 'amd64');
  await putFiles(lab, 1, {
    '/srv/config': JSON.stringify({ architecture, os: 'linux', config, rootfs, history }),
  });
  return sh(`set -e; cd "$(mktemp -d -p /var/tmp)"; mkdir -p bin blobs/sha256
    blob() {
      sum=$(sha256sum <$1 | cut -c -64); cp $1 blobs/sha256/$sum
      printf '{"mediaType":"application/vnd.oci.image.%s","digest":"sha256:%s","size":%s}' $2 $sum $(wc -c <$1)
    }
    cp /bin/busybox bin; ln -s busybox bin/sh; echo ${version} >index.html; tar -cf layer bin index.html
    sed "s/LAYER/$(sha256sum <layer | cut -c -64)/" /srv/config >config; gzip -1 layer
    printf '{"schemaVersion":2,"config":%s,"layers":[%s]}' $(blob config config.v1+json) $(blob layer.gz layer.v1.tar+gzip) >manifest
    printf '{"schemaVersion":2,"manifests":[%s]}' $(blob manifest manifest.v1+json) >index.json
    { podman manifest create list oci:$PWD; podman manifest push -q --rm --digestfile digest list docker://${app.image}; } >&2
    cat digest`);
}

let firstDigest: string;
beforeAll(async () => {
  await podmanCluster(1, lab, { ...longLease, netAdmin: true });
  firstDigest = await pushApp('one');
  await apply('shop', { app });
  await apply('blog', { web: common });
});
afterAll(() => lab.down());

async function expectPublishedPort(): Promise<void> {
  for (const service of ['shop-app', 'blog-web'])
    await untilText(() => inside(service, 'timeout 3 wget -qO- shop-app.muster:8080'), 'one');
}

test("a service keeps its address and its image's volume, and has its image's check", async () => {
  const address = await inside('shop-app', 'echo kept >/config/note; hostname -i');
  await sh('podman kill systemd-shop-app');
  await untilText(() => inside('shop-app', 'nslookup -type=a app. 127.0.0.11'), /Name:/);
  expect(await inside('shop-app', 'hostname -i; cat /config/note')).toBe(`${address}\nkept`);
  expect(await ctl('cat shop-app')).toContain('Volume=shop_app--config:/config');
  await untilText(
    () => sh('podman inspect -f {{.State.Health.Status}} systemd-shop-app'),
    'healthy',
  );
});

test('only a published port answers other projects', async () => {
  await expectPublishedPort();
  const address = await inside('shop-app', 'hostname -i');
  expect(await inside('blog-web', `timeout 2 wget -qO- ${address} || echo closed`)).toBe('closed');
});

test('exec has input, a terminal and an exit status, and its timeout ends the command', async () => {
  expect(await sh(`echo in | musterctl exec shop-app sh -c 'tee /seen; exit 7'; echo $?`)).toBe(
    'in\n7',
  );
  expect(await inside('shop-app', 'cat /seen')).toBe('in');
  expect(await sh(`script -qec 'musterctl exec -it shop-app busybox tty' /dev/null`)).toContain(
    '/dev/pts/',
  );
  await expect(ctl("exec --timeout 2 shop-app sh -c 'sleep 987; true'")).rejects.toThrow(
    '--timeout',
  );
  expect(await inside('shop-app', 'ps')).not.toContain('987');
});

test('a tag without a registry is deployed as it is, until --pull pins it without a restart', async () => {
  const web = { ...common, image: `${registry}/web:2` };
  await sh(`podman pull -q ${web.image} && systemctl kill -s STOP docker-registry`);
  try {
    expect(await apply('local', { web })).toContain('does not answer');
  } finally {
    await sh('systemctl kill -s CONT docker-registry');
  }
  const before = await invocationOf('local-web');
  expect(await apply('local', { web })).toContain('Nothing to do');
  await apply('local', { web }, '--pull');
  expect(await ctl('cat local-web')).toContain(`PinnedImage=${web.image}@sha256:`);
  expect(await invocationOf('local-web')).toBe(before);
});

test('a new tag is pinned, and only --pull gets a newer image, which an undo takes back', async () => {
  const [before, address] = [
    await invocationOf('shop-app'),
    await inside('shop-app', 'hostname -i'),
  ];
  expect(await ctl('cat shop-app')).toContain(`PinnedImage=${app.image}@${firstDigest}`);
  await apply('shop', { app }, '--pull');
  const digest = await pushApp('two');
  expect(await apply('shop', { app })).toContain('Nothing to do');
  expect(await invocationOf('shop-app')).toBe(before);
  expect(await apply('shop', { app }, '--pull --full')).toContain(digest);
  expect(await inside('shop-app', 'cat /index.html; hostname -i')).toBe(`two\n${address}`);
  // The tag has not moved, so units without a pin keep their image.
  expect(await sh(`podman run --rm --network=none ${app.image} busybox cat /index.html`)).toBe(
    'one',
  );
  await ctl('rollout undo --yes shop');
  expect(await inside('shop-app', 'cat /index.html')).toBe('one');
});

describe('[nightly]', () => {
  test('a machine that lacks the image gets the pinned one', async () => {
    await sh(`musterctl stop shop-app && podman rmi -f ${app.image} && musterctl start shop-app`);
    expect(await sh('musterctl run shop-app busybox cat /index.html')).toBe('one');
  });

  test("published ports outlast a flush of the rules, and Docker's policy", async () => {
    await sh('systemctl restart nftables && systemctl restart blog-web');
    await sh(
      "nft 'table ip filter { chain DOCKER-USER { }; chain FORWARD { type filter hook forward priority 0; policy drop; jump DOCKER-USER; }; }'",
    );
    await expectPublishedPort();
  });

  test('a service whose address is taken starts with another', async () => {
    const address = await inside('blog-web', 'hostname -i');
    await ctl('stop blog-web');
    await sh(`podman run -d --network=blog_default:ip=${address} ${common.image}`);
    await ctl('start blog-web');
    expect(await inside('blog-web', 'hostname -i')).not.toBe(address);
  });

  test('replicas share a name, and a set-up service may end', async () => {
    const web = {
      ...common,
      scale: 2,
      ports: ['80'],
      volumes: ['/own', '/etc/timezone:/etc/timezone:ro'],
    };
    const setup = { ...common, command: 'busybox true', restart: 'no', depends_on: ['web'] };
    await apply('many', { web, setup });
    expect(await inside('many-web_1', 'nslookup -type=a web. | grep -c Name:')).toBe('2');
    expect(await sh('podman volume ls -q | grep -c many_web')).toBe('2');
    expect(await sh('podman port systemd-many-web_2')).toContain('127.0.0.1:');
  });

  test('a job follows its service to a new image, and a renamed service keeps the pin', async () => {
    const web = { ...common, image: app.image, 'x-muster': { Sticky: 'no', MinReadySec: 0 } };
    const job = {
      ...web,
      command: "sh -c 'cat /index.html >>/out/runs'",
      volumes: ['/tmp/out:/out'],
      'x-muster': { Sticky: 'no', Once: 'yes' },
    };
    await pushApp('old');
    await sh(`podman pull -q ${app.image}`);
    await apply('jobs', { job, web });
    await pushApp('new');
    await sh(`podman tag ${app.image} old && podman pull -q ${app.image}`);
    await apply('jobs', { job, web }, '--pull');
    expect(await sh('cat /tmp/out/runs')).toBe('old\nnew');
    await sh(`podman tag old ${app.image}`);
    await apply('jobs', { site: web }, '--prune');
    expect(await inside('jobs-site', 'cat /index.html')).toBe('new');
  });

  test('the data of a pinned image get neither an older nor a newer one after a destroy', async () => {
    const db = { ...common, image: app.image, volumes: ['store:/data'] };
    const deploy = async (services: object, flags = ''): Promise<string> => {
      const file = JSON.stringify({ name: 'kept', services, volumes: { store: {} } });
      await putFiles(lab, 1, { '/srv/kept/compose.yaml': file });
      return ctl(`apply --yes --timeout 200 ${flags} /srv/kept`);
    };
    await pushApp('newer');
    await deploy({ db }, '--pull');
    await ctl('destroy --yes --project kept');
    await deploy({ renamed: db });
    expect(await inside('kept-renamed', 'cat /index.html')).toBe('newer');
    await pushApp('newest');
    await ctl('destroy --yes kept-renamed');
    await deploy({ renamed: db }, '--reset');
    expect(await inside('kept-renamed', 'cat /index.html')).toBe('newer');
    await ctl('destroy --yes --project kept');
  });

  test('a private registry takes its login from a secret, also for a Quadlet file', async () => {
    const auths = { [registry]: { auth: btoa('ci:sword') } };
    await pushApp('three');
    await putFiles(lab, 1, {
      '/srv/htpasswd': 'ci:$2y$04$abcdefghijklmnopqrstuu2PiXNH30D9032c52tUHNGWPToFA83hu\n',
      '/srv/login': JSON.stringify({ auths }),
      '/srv/plain/plain.image': `[Image]\nImage=${app.image}\nAuthFile=/run/credstore/login\n`,
      '/srv/plain/plain.container':
        '[Container]\nImage=plain.image\nRunInit=true\nTmpfs=/config\nTmpfs=/data\n',
    });
    await sh(
      "echo 'auth: { htpasswd: { realm: lab, path: /srv/htpasswd } }' >>/etc/docker/registry/config.yml; systemctl restart docker-registry",
    );
    await untilText(() => sh(`busybox wget -qO- http://${registry}/v2/ 2>&1 || true`), /401/);
    await expect(apply('shop', { app }, '--pull')).rejects.toThrow('was not updated');
    await ctl('credential set login </srv/login');
    await apply('shop', {
      app: { ...app, pull_policy: 'always', 'x-muster': { RegistryAuth: 'login' } },
    });
    await ctl('apply --yes --pull --project plain /srv/plain');
    for (const service of ['shop-app', 'plain'])
      expect(await inside(service, 'cat /index.html')).toBe('three');
    await ctl('plan --exit-code --project plain /srv/plain');
  });
});
