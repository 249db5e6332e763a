/** A service that fails until the file /run/ledger-is-up exists on its machine. */
export function billingUnit(machineId: string) {
  const script =
    "test -e /run/ledger-is-up && exec sleep infinity; echo 'FATAL: cannot reach ledger-db:5432'; sleep 1; exit 1";
  const file = `[Service]\nExecStart=/bin/sh -c "${script}"\n[X-Fleet]\nMachineID=${machineId}\n`;
  return { name: 'billing.service', file, desiredState: 'launched' } as const;
}

/** A project with a template and a single unit, whose programs both run this shell script. */
export function notesProject(script: string, config: string): Record<string, string> {
  const file = `[Service]\nExecStart=/bin/sh -c "${script}"\n[X-Fleet]\nCheck=exec /bin/true\nMinReadySec=3s\n`;
  return {
    'muster.yaml': 'project: notes\nunits:\n  notes-web@: 2\n',
    'notes-web@.service': `${file}Files=app:/srv/notes\n`,
    'notes-db.service': `${file}Sticky=yes\nRollback=yes\n`,
    'app/config': config,
  };
}
