import { podmanNetworkWarnings } from './network-warnings.ts';

const on = (network: string, fleet = ''): string =>
  `[Container]\nImage=a:1\nNetwork=${network}\n[X-Fleet]\n${fleet}\n`;
const shop = (fleet = ''): string => on('shop.network', fleet);
const macvlan = `${shop()}[X-File shop.network Network]\nDriver=macvlan\n`;

test.each<[Record<string, string>, string[]]>([
  [{ db: shop(), web: on('shop.network:alias=w') }, ['web']],
  [{ db: on('plain'), web: on('plain') }, ['web']],
  [{ 'a@': shop(), 'a@1': shop(), db: shop() }, ['a@']],
  [{ db: shop(), web: shop('MachineOf=db.service'), job: shop() }, ['job']],
  [{ db: shop('MachineID=11111111'), web: shop('MachineID=22222222') }, ['web']],
  [{ db: shop('MachineID=11111111'), web: shop('MachineID=11111111') }, []],
  [{ db: shop('MachineOf=web.container'), web: shop() }, []],
  [{ db: shop('MachineOf=disk.service'), web: shop('MachineOf=disk.service') }, []],
  [{ 'db@': shop(), 'web@': shop('MachineOf=db@%i.service') }, []],
  [{ db1: shop(), web: shop('MachineOf=db*') }, []],
  [{ proxy: shop('Global=true'), web: shop() }, []],
  [{ 'web@1': shop(), 'web@2': shop() }, []],
  [{ db: on('host'), web: on('host') }, []],
  [{ db: macvlan, web: macvlan }, []],
])('of %j these get a warning: %j', (files, warned) => {
  const texts = new Map(Object.entries(files).map(([stem, text]) => [`${stem}.service`, text]));
  expect([...podmanNetworkWarnings(texts).keys()]).toEqual(warned.map((stem) => `${stem}.service`));
});
