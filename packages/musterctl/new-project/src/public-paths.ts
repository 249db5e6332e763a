const extensions = [
  'html htm css js mjs wasm webmanifest rss atom xsl pdf',
  'png jpg jpeg gif svg webp avif ico bmp woff woff2 ttf otf eot',
  'mp3 m4a ogg oga opus wav flac mp4 ogv webm mov vtt',
];

/** Dumps, notes and configuration are often text, XML or JSON, so only known names of those count. */
const names = [
  'robots.txt humans.txt llms.txt ads.txt manifest.json',
  'sitemap.xml feed.xml rss.xml atom.xml index.xml',
];

/** The lines of a Caddyfile's matcher for all files but those that are meant for visitors. */
export const unlistedFilesMatcher = [
  '*/ /.well-known/* /sitemap*.xml',
  ...extensions.map((line) => line.replace(/\S+/g, '*.$&')),
  ...names.map((line) => line.replace(/\S+/g, '*/$&')),
]
  .map((paths) => `not path ${paths}`)
  .join('\n\t\t');
