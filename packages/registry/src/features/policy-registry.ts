import type { PolicyRegistry, UnitWriteResult } from '@muster/core';
import { encodePolicy } from '../records/codec.ts';
import { recordWrite } from '../records/conditional-writes.ts';
import type { ConditionalWrite } from '../records/conditional-writes.ts';
import { encodeFirewall } from '../records/firewall-codec.ts';
import type { EtcdKeyBuilder } from '../records/keys.ts';
import { encodeRebalance } from '../records/move-codec.ts';

/** @param write - refuses a write with `changesUnits` during the hold after a restore */
export function createPolicyRegistry(
  keys: EtcdKeyBuilder,
  write: (change: ConditionalWrite, changesUnits: boolean) => Promise<UnitWriteResult>,
): PolicyRegistry {
  return {
    write: async (policy, expect) =>
      write(recordWrite(keys.policy, expect, policy, encodePolicy), false),
    writeFirewall: async (settings, expect) =>
      write(recordWrite(keys.firewall, expect, settings, encodeFirewall), false),
    writeRebalance: async (rebalance, expect) =>
      write(recordWrite(keys.rebalance, expect, rebalance, encodeRebalance), expect === 0),
  };
}
