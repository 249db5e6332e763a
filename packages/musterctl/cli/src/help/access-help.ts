/** The help of the verbs about names, routes and credentials. */
export const namesAndSecretsHelp = {
  names: {
    details:
      'A unit that says on which port it listens has a name in /etc/hosts of every machine: db.muster for db.service, and web.muster and 1.web.muster for web@1.service.',
    examples: [
      ['names -o wide', 'also lists the name of each instance, and whether it is up'],
      ['names -o hosts', 'prints the lines for a hosts file'],
    ],
  },
  routes: {
    details:
      'A service with Route= gets requests from the unit with Proxy=haproxy. UP counts its instances that are up, and those that should be. PROXIES counts the ingress machines whose proxy is up and has loaded the host and its certificate. CERTIFICATE is acme, internal, own or missing. REQ/S, 5XX and the mean response TIME cover the last minute. Lines below the table say what is missing, and do not change the exit status. --ca fails until a host has needed the internal CA.',
    examples: [
      ['routes -o wide', 'also lists the address and port of each instance'],
      ['routes --ca', 'prints the CA that clients need for Certificates=internal'],
      ['routes --retry shop.example.com', 'asks the CA again after you have repaired an error'],
    ],
  },
  'port-forward': {
    details:
      'It listens on 127.0.0.1 until Ctrl-C, and passes each connection on through the API. It needs an admin.',
    examples: [
      ['port-forward shop-db', 'lets a local client reach the database'],
      ['port-forward shop-db 5432 --port 15432', 'uses another local port'],
    ],
  },
  env: {
    details:
      'The variables are kept in the secret PROJECT-env, which the units from "new" load. "secret undo PROJECT-env" rolls back the last change.',
    examples: [['env import shop .env', 'gives shop the variables of a file']],
  },
  'env list': { examples: [['env list shop', 'shows the names of the variables']] },
  'env set': {
    details:
      'Units are restarted one at a time. If a unit with a health check fails first, the previous values come back.',
    examples: [
      ['env set shop API_KEY', 'asks for the value, without showing it'],
      ['env set shop --env staging MODE=test', 'changes only staging'],
    ],
  },
  'env unset': { examples: [['env unset shop API_KEY', 'removes one variable']] },
  'env import': {
    details:
      'If a line cannot be read, nothing is imported. Variables that the unit files or the stacks of "new" set, such as PORT and NODE_ENV, are left out. The project need not exist yet.',
    examples: [['env import shop .env', 'adds or changes the variables of the file']],
  },
  credential: {
    examples: [['secret set db-password', 'asks for a value and stores it']],
  },
  'credential set': {
    details:
      'A file or a pipe is stored byte for byte, up to 1 MiB. At a terminal it asks for one line, without showing it. Units are restarted one at a time, and the restarts stop if one fails. If a unit with a health check fails first, the previous value comes back. An unchanged value restarts nothing. Ctrl-C ends only the waiting.',
    examples: [
      ['secret set db-password password.txt', 'stores a file for LoadCredential=db-password'],
      ['secret set --no-restart shop.env shop.env', 'leaves running units alone'],
      ['secret set route-tls.shop shop.pem', 'gives the proxy a key with its chain'],
    ],
  },
  'credential undo': {
    details: 'One previous value is kept, so a second "undo" brings the newer value back.',
    examples: [['secret undo db-password', 'rolls back a wrong value']],
  },
  'credential discard': {
    examples: [['secret discard db-password', 'removes the value before the present one']],
  },
  'credential list': {
    examples: [['secret list', 'shows who set each secret, and which units use it']],
  },
  'credential remove': {
    examples: [['secret remove db-password', 'removes it from the cluster']],
  },
} as const;

/** The help of the verbs about tokens, logins and certificates. */
export const authVerbsHelp = {
  token: {
    examples: [['token create admin kim', 'prints the command with which kim logs in']],
  },
  'token create': {
    details:
      'A token is shown only once, and works any number of times until it expires. Tokens for admins and servers give root on every machine. Readers see lists, events and metrics, but no unit files or journals.',
    examples: [
      ['token create reader prometheus', 'prints the command with which a reader logs in'],
      ['token create reader ana --logs --project shop', 'lets ana read the logs of shop too'],
      ['token create worker --valid 7d', 'prints a join command that works for a week'],
    ],
  },
  'token list': { examples: [['token list', 'shows their ids, but not their secrets']] },
  'token revoke': {
    details: 'Certificates that were issued for it stay valid.',
    examples: [['token revoke 3f9a1c0b77de', 'revokes the token with this id']],
  },
  login: {
    details:
      'The token is sent only to a server of its own cluster. The files are written to ~/.config/muster/clusters, and the cluster is selected. If no server can be reached directly, the login uses --tunnel and stores it. The certificate lasts a year, and is renewed when you use it after six months.',
    examples: [
      ['login 10.0.0.1 TOKEN', 'logs in, so that other verbs go to this cluster'],
      ['login 10.0.0.9', 'gives an existing login the new address of its cluster'],
      ['login --directory /etc/prometheus/muster 10.0.0.1 TOKEN', 'writes files for Prometheus'],
    ],
  },
  context: {
    details:
      "The selected cluster is used if there is no --endpoint, --cluster or MUSTER_ENDPOINT, and you cannot use this machine's socket.",
    examples: [
      ['context', 'lists the clusters, with a star before the selected one'],
      ['context staging', 'selects a cluster'],
    ],
  },
  certificate: {
    details:
      'These certificates give access to the cluster. For the TLS certificates of websites, see "routes".',
    examples: [['certificate list', 'shows who has access']],
  },
  'certificate list': { examples: [['certificate list -o json', 'prints them as JSON']] },
  'certificate revoke': {
    details:
      'All machines refuse the certificates with this name, and close their connections. Tokens with this name are revoked too. For a machine it asks first.',
    examples: [['certificate revoke kim', 'locks kim out, on all computers']],
  },
} as const;
