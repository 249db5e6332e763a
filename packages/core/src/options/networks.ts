import type { UnitFile } from '../unit-file/parser.ts';
import { optionValues } from '../unit-file/parser.ts';
import { fleetSection, unique } from './option-values.ts';
import { isIpAddress } from './ports.ts';

const maxNetworks = 200;

/** Whether the text is an IP address, with or without the length of a prefix. */
export function isIpNetwork(text: string): boolean {
  const [, address = '', bits = '0'] = /^([\da-f:.]+)(?:\/(0|[1-9]\d*))?$/i.exec(text) ?? [];
  return isIpAddress(address) && Number(bits) <= (address.includes(':') ? 128 : 32);
}

/** Reads an option that lists networks. On error, returns the problem as a sentence. */
export function readNetworkList(file: UnitFile, option: string): string[] | string {
  const lines = optionValues(file, fleetSection, option);
  const networks: string[] = [];
  for (const line of lines) {
    const words = line.replace(/^"(.+)"$/, '$1').split(/[\s,]+/);
    const wrong = words.find((word) => !isIpNetwork(word));
    if (wrong !== undefined)
      return `${option}=${line} has "${wrong}", which is no IP address or network: write it like ${option}=192.0.2.0/24 2001:db8::1`;
    networks.push(...words);
  }
  if (networks.length <= maxNetworks) return unique(networks).sort();
  return `${option}=${lines.at(-1)} makes ${networks.length} networks; the maximum is ${maxNetworks}`;
}
