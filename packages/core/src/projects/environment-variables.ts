/** Returns the value of the `Environment=` line that `--env` adds to services and containers. */
export function environmentVariables(environment: string): string {
  return `MUSTER_ENV=${environment} MUSTER_PREFIX=${environment}-`;
}

/** Whether a stored unit file was applied with `--env`. @param name - of the unit or its project */
export function isFileOfEnvironment(name: string, text: string): boolean {
  const [environment = ''] = name.split('-');
  return text.includes(`\nEnvironment=${environmentVariables(environment)}\n`);
}
