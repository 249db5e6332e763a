const group = 'Names and secrets:';

/** The part of `verbHelp` about names, routes and credentials. */
export const discoveryHelp = {
  names: {
    group,
    details:
      'A unit that says on which port it listens has a name in /etc/hosts of every machine: db.muster for db.service, and web.muster and 1.web.muster for web@1.service.',
    examples: [
      ['names -o wide', 'also lists the name of each instance, and whether it is up'],
      ['names -o hosts', 'prints the lines for a hosts file'],
    ],
  },
  routes: {
    group,
    details:
      'A service with Route= gets requests from the unit with Proxy=haproxy. UP counts its copies. PROXIES counts the proxies that are up and have loaded the host and its certificate. Lines below the table say what is missing, and why.',
    examples: [
      ['routes -o wide', 'also lists the address and port of each copy'],
      ['routes --ca', 'prints the CA that clients need for Certificates=internal'],
    ],
  },
  credential: {
    group,
    examples: [['credential set db-password', 'asks for a value and stores it']],
  },
  'credential set': {
    group,
    details:
      'A file or a pipe is stored byte for byte, up to 1 MiB. At a terminal it asks for one line, without showing it. Units are restarted one at a time, and the restarts stop if one fails. If a unit with a check fails first, the previous value comes back. An unchanged value restarts nothing. Ctrl-C ends only the waiting.',
    examples: [
      ['credential set db-password password.txt', 'stores a file for LoadCredential=db-password'],
      ['credential set --no-restart shop.env shop.env', 'leaves running units alone'],
      ['credential set route-tls.shop shop.pem', 'gives the proxy a key with its chain'],
    ],
  },
  'credential undo': {
    group,
    details: 'One previous value is kept, so a second undo brings the newer value back.',
    examples: [['credential undo db-password', 'takes a wrong value back']],
  },
  'credential discard': {
    group,
    examples: [['credential discard db-password', 'forgets the value before the present one']],
  },
  'credential list': {
    group,
    examples: [['credential list', 'shows who set each credential, and which units use it']],
  },
  'credential remove': {
    group,
    examples: [['credential remove db-password', 'removes it from the cluster']],
  },
} as const;
