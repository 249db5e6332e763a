/** A service that fails until the file /run/ledger-is-up exists on its machine. */
export function billingUnit(machineId: string) {
  const script =
    "test -e /run/ledger-is-up && exec sleep infinity; echo 'FATAL: cannot reach ledger-db:5432'; sleep 1; exit 1";
  const file = `[Service]\nExecStart=/bin/sh -c "${script}"\n[X-Fleet]\nMachineID=${machineId}\n`;
  return { name: 'billing.service', file, desiredState: 'launched' } as const;
}
