/** What `musterctl new` knows about a framework. */
export interface Framework {
  readonly name: string;
  /** The template that deploys it. */
  readonly stack: 'node' | 'nextjs' | 'static' | 'django' | 'python' | 'container';
  /** The packages of npm or, for Python, of PyPI that the application has to name. */
  readonly packages: readonly string[];
  /** A file that has to exist. `NAME.*` stands for any ending. */
  readonly file?: string;
  /** What that file has to contain. */
  readonly setting?: RegExp;
  /** The command that serves in production. Its placeholders are filled by the stack's reader. */
  readonly start?: string;
  /** Variables that this command needs, as in `Environment=`. */
  readonly environment?: string;
  /** The server listens only on localhost unless `$HOST` has an address. */
  readonly readsHost?: true;
  /** A variable, as `NAME=VALUE`, that makes the build write what `start` runs. */
  readonly buildVariable?: string;
  /** The prefixes of the variables that the build writes into the pages. */
  readonly publicPrefixes?: readonly string[];
  /** Whether its applications often have no page at `/`. */
  readonly isForApis?: boolean;
  /** For a static site, the folder that the build writes. */
  readonly output?: string;
  /** For a single-page application, the page in `output` that answers unknown paths. */
  readonly fallback?: string;
  /** The folder in `output` whose files have hashed names. */
  readonly assets?: string;
  /** For Python, the class of the application's object. */
  readonly applicationClass?: string;
  /** For Python, the package of the server that `start` runs. */
  readonly server?: string;
  /** Why the build has nothing that muster can run, and the remedy. */
  readonly obstacle?: string;
  /** For a container, where the path of the health check is, as the pattern's first group. */
  readonly healthRoute?: FilePattern;
  /** For a container, the folder below `WORKDIR` in which the application keeps data. */
  readonly dataFolder?: string;
  /** For a container, a variable as `NAME=VALUE` without which it would not use PostgreSQL. */
  readonly postgresVariable?: string;
  /** For a container, what the user has to do before the first deploy. */
  readonly hints?: readonly Hint[];
}

export interface FilePattern {
  readonly file: string;
  readonly pattern: RegExp;
}

interface Hint {
  readonly text: (names: { project: string; host: string }) => string;
  readonly when?: FilePattern;
  /** If set, the hint is only for projects with, or without, `--with postgres`. */
  readonly hasPostgres?: boolean;
  readonly losesData?: boolean;
}

const next = { packages: ['next'], publicPrefixes: ['NEXT_PUBLIC_'] };
const nuxt = { name: 'Nuxt', packages: ['nuxt'], publicPrefixes: ['NUXT_PUBLIC_'] };
const nitroServer = 'node .output/server/index.mjs';
const svelteKit = { name: 'SvelteKit', publicPrefixes: ['PUBLIC_'] };
const astro = { name: 'Astro', publicPrefixes: ['PUBLIC_'] };

/** The first row that fits counts, so a special case stands before the general one. */
export const frameworks: readonly Framework[] = [
  {
    ...next,
    name: 'a Next.js export',
    stack: 'static',
    file: 'next.config.*',
    setting: /\boutput['"]?:\s*['"]export['"]/,
    output: 'out',
    assets: '_next/static',
  },
  { ...next, name: 'Next.js', stack: 'nextjs', start: 'next start' },
  {
    ...nuxt,
    stack: 'node',
    file: 'nuxt.config.*',
    setting: /\bpreset:\s*['"](?:vercel|netlify|cloudflare|aws|azure|deno|firebase)/,
    obstacle: "its Nitro preset builds for another host. Set the preset to 'node-server'",
  },
  {
    ...nuxt,
    stack: 'static',
    file: 'package.json',
    setting: /"build":\s*"nux[ti] generate/,
    output: '.output/public',
    fallback: '200.html',
    assets: '_nuxt',
  },
  {
    ...nuxt,
    name: 'Nuxt 2',
    stack: 'node',
    file: 'package.json',
    setting: /"nuxt":\s*"[~^]?2\b/,
    start: 'nuxt start',
    readsHost: true,
  },
  {
    ...nuxt,
    stack: 'node',
    file: 'nuxt.config.*',
    setting: /\bpreset:\s*['"](?:node|bun)[\w-]*['"]/,
    start: nitroServer,
  },
  // A .nuxtrc, also that of a workspace, or a layer can name the preset of another host.
  { ...nuxt, stack: 'node', start: nitroServer, buildVariable: 'NITRO_PRESET=node-server' },
  {
    ...svelteKit,
    stack: 'node',
    packages: ['@sveltejs/kit', '@sveltejs/adapter-node'],
    start: 'node build',
    environment: 'PROTOCOL_HEADER=x-forwarded-proto',
  },
  {
    ...svelteKit,
    stack: 'static',
    packages: ['@sveltejs/kit', '@sveltejs/adapter-static'],
    output: 'build',
    assets: '_app/immutable',
  },
  {
    ...svelteKit,
    stack: 'node',
    packages: ['@sveltejs/kit'],
    start: 'node build',
    obstacle:
      'its adapter builds for another host. Add the package @sveltejs/adapter-node, and import that adapter in its configuration',
  },
  {
    ...astro,
    stack: 'node',
    packages: ['astro', '@astrojs/node'],
    start: 'node dist/server/entry.mjs',
    readsHost: true,
  },
  {
    ...astro,
    stack: 'node',
    packages: ['astro'],
    file: 'astro.config.*',
    setting: /\badapter:|\boutput:\s*['"](?:server|hybrid)/,
    start: 'node dist/server/entry.mjs',
    readsHost: true,
    obstacle: 'it renders on a server, but lacks the adapter for Node.js. Run "npx astro add node"',
  },
  { ...astro, stack: 'static', packages: ['astro'], output: 'dist', assets: '_astro' },
  {
    name: 'React Router',
    stack: 'static',
    packages: ['@react-router/dev'],
    file: 'react-router.config.*',
    setting: /\bssr:\s*false/,
    output: 'build/client',
    fallback: 'index.html',
    assets: 'assets',
  },
  {
    name: 'React Router',
    stack: 'node',
    packages: ['@react-router/serve'],
    start: 'react-router-serve build/server/index.js',
  },
  {
    name: 'React Router',
    stack: 'node',
    packages: ['@react-router/dev'],
    obstacle: 'it has no server for Node.js. Add the package @react-router/serve',
  },
  {
    name: 'Remix',
    stack: 'node',
    packages: ['@remix-run/serve'],
    start: 'remix-serve build/server/index.js',
  },
  { name: 'Nitro', stack: 'node', packages: ['nitro'], start: nitroServer },
  {
    name: 'TanStack Start',
    stack: 'node',
    packages: ['@tanstack/react-start'],
    obstacle: 'it has no server for Node.js. Add the package nitro, and its plugin for Vite',
  },
  {
    name: 'Nest',
    stack: 'node',
    packages: ['@nestjs/core'],
    start: 'node dist/main',
    isForApis: true,
  },
  {
    name: 'Angular',
    stack: 'node',
    packages: ['@angular/ssr'],
    file: 'angular.json',
    setting: /"outputMode":\s*"server"|"ssr":\s*\{/,
    start: 'node {angular}/server/server.mjs',
  },
  {
    name: 'Angular',
    stack: 'static',
    packages: ['@angular/core'],
    file: 'angular.json',
    output: '{angular}{browser}',
    fallback: 'index.html',
  },
  {
    name: 'Create React App',
    stack: 'static',
    packages: ['react-scripts'],
    publicPrefixes: ['REACT_APP_'],
    output: 'build',
    fallback: 'index.html',
    assets: 'static',
  },
  {
    name: 'Vue CLI',
    stack: 'static',
    packages: ['@vue/cli-service'],
    publicPrefixes: ['VUE_APP_'],
    output: 'dist',
    fallback: 'index.html',
  },
  { name: 'Docusaurus', stack: 'static', packages: ['@docusaurus/core'], output: 'build' },
  { name: 'Eleventy', stack: 'static', packages: ['@11ty/eleventy'], output: '_site' },
  {
    name: 'Gatsby',
    stack: 'static',
    packages: ['gatsby'],
    publicPrefixes: ['GATSBY_'],
    output: 'public',
  },
  {
    name: 'Vite',
    stack: 'static',
    packages: ['vite'],
    file: 'index.html',
    output: 'dist',
    fallback: 'index.html',
    assets: 'assets',
  },
  { name: 'Django', stack: 'django', packages: [], file: 'manage.py' },
  {
    name: 'FastAPI',
    stack: 'python',
    packages: ['fastapi'],
    applicationClass: 'FastAPI',
    server: 'uvicorn',
    start: "uvicorn {application} --host 0.0.0.0 --port $PORT --forwarded-allow-ips '*'",
  },
  {
    name: 'Flask',
    stack: 'python',
    packages: ['flask'],
    applicationClass: 'Flask',
    server: 'gunicorn',
    start:
      "gunicorn --bind 0.0.0.0:$PORT --workers 2 --threads 4 --forwarded-allow-ips '*' {application}",
  },
  {
    name: 'Rails',
    stack: 'container',
    packages: [],
    file: 'bin/rails',
    healthRoute: {
      file: 'config/routes.rb',
      pattern: /^\s*get\W+?([\w/-]+)['"].*rails\/health#show/m,
    },
    dataFolder: 'storage',
    hints: [
      {
        text: ({ project }) =>
          `Rails needs its key, or else a SECRET_KEY_BASE: musterctl env set ${project} RAILS_MASTER_KEY <config/master.key`,
      },
      {
        when: { file: 'config/puma.rb', pattern: /SOLID_QUEUE_IN_PUMA/ },
        text: ({ project }) =>
          `Unless a background worker runs bin/jobs, let the web server run the jobs: musterctl env set ${project} SOLID_QUEUE_IN_PUMA=true`,
      },
      {
        when: { file: 'config/database.yml', pattern: /^\s+(?:cache|queue|cable):/m },
        hasPostgres: true,
        text: () =>
          'DATABASE_URL replaces only the primary database of config/database.yml. Put cache, queue and cable on the server too.',
      },
    ],
  },
  {
    name: 'Laravel',
    stack: 'container',
    packages: [],
    file: 'artisan',
    healthRoute: { file: 'bootstrap/app.php', pattern: /^\s*health:\s*['"]([\w/-]+)['"]/m },
    dataFolder: 'storage/app',
    postgresVariable: 'DB_CONNECTION=pgsql',
    hints: [
      {
        text: ({ project }) =>
          `Laravel needs a key. Unless you import one: php artisan key:generate --show | musterctl env set ${project} APP_KEY`,
      },
      {
        text: ({ project, host }) =>
          `Set its address, and log to the journal: musterctl env set ${project} APP_URL=https://${host} APP_DEBUG=false LOG_CHANNEL=stderr`,
      },
      {
        hasPostgres: false,
        losesData: true,
        text: () =>
          "Each stop deletes Laravel's default database, database/database.sqlite. Use --with postgres, or set DB_CONNECTION and DB_HOST for a server of your own.",
      },
    ],
  },
];

/** Programs that watch or compile the sources while they serve, or that are only for previews. */
export const developmentServers: readonly RegExp[] = [
  /^(?:nest start|ng serve|react-scripts start|craco start|vue-cli-service serve)\b/,
  /^(?:next|nuxt|nuxi|astro|remix|react-router|svelte-kit|vinxi|wrangler|vercel|netlify) dev\b/,
  /^(?:vite|next|nuxt|parcel)(?: -.*)?$/,
  /^vite (?:dev|serve|preview)\b|^(?:astro|nux[ti]) preview\b|^nux[ti] start\b|^parcel (?!build)/,
  /^(?:gatsby develop|docusaurus start|nx serve|webpack serve|webpack-dev-server)\b/,
  /^(?:nodemon|ts-node-dev|tsnd|tsx watch)\b/,
  /^(?:node|bun|tsx|(?:@11ty\/)?eleventy)\b.* --(?:watch|hot|serve)\b/,
  /^(?:flask\b.* run|fastapi dev)\b|\bmanage\.py runserver\b|^uvicorn\b.* --reload\b/,
];
