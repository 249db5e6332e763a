/** Importing a shell script gives its text. CONTRIBUTING.md says how to add one. */
declare module '*.sh' {
  const text: string;
  export default text;
}

/** Importing a part of the undo program, which is in Perl, gives its text too. */
declare module '*.pl' {
  const text: string;
  export default text;
}
