/** Returns the value of the `Environment=` line that `--env` adds to services and containers. */
export function environmentVariables(environment: string): string {
  return `MUSTER_ENV=${environment} MUSTER_PREFIX=${environment}-`;
}

/** Whether a stored unit file of this project was applied with `--env`. */
export function isFileOfEnvironment(project: string, text: string): boolean {
  const [environment = ''] = project.split('-');
  return text.includes(`\nEnvironment=${environmentVariables(environment)}\n`);
}
