import { optionValues } from '../unit-file/parser.ts';
import type { UnitFile } from '../unit-file/parser.ts';
import { fleetSection } from './option-values.ts';

/** Each row has the names of the images, and the ports that hardly any other program uses. */
const databases: readonly (readonly [name: string, images: RegExp, ...ports: number[]])[] = [
  ['PostgreSQL', /\/(?:postgres(?:ql)?|postgis|pgvector|pgbouncer|timescaledb.*)$/, 5432, 6432],
  ['MySQL', /\/(?:mysql|mariadb|percona)(?:-server)?$/, 3306, 33_060],
  ['SQL Server', /\/(?:mssql\/server|azure-sql-edge)$/, 1433],
  ['Oracle', /\/oracle-(?:xe|free)$/, 1521],
  ['CockroachDB', /\/cockroach$/, 26_257],
  ['ClickHouse', /\/clickhouse(?:-server)?$/],
  ['Redis', /\/(?:redis(?:-stack.*)?|valkey|keydb|dragonfly)$/, 6379, 26_379],
  ['Memcached', /\/memcached$/, 11_211],
  ['MongoDB', /\/mongo(?:db(?:-community-server)?)?$/, 27_017],
  ['CouchDB', /\/couchdb$/, 5984],
  ['Cassandra', /\/(?:cassandra|scylla)$/, 9042],
  ['Neo4j', /\/neo4j$/, 7687],
  ['InfluxDB', /\/influxdb$/],
  ['SurrealDB', /\/surrealdb$/],
  ['Qdrant', /\/qdrant$/, 6333],
  ['Elasticsearch', /\/(?:elasticsearch|opensearch)$/, 9200, 9300],
  ['Solr', /\/solr$/, 8983],
  ['etcd', /\/etcd$/, 2379],
  ['ZooKeeper', /\/zookeeper$/, 2181],
];

/** These web applications listen on a port of that table. */
const webApplications = /\/(?:ocis|opencloud)(?:-rolling)?$/;

/**
 * Names the database or cache behind a container's published port. All ports of a known image count.
 * @param published - a value or a line of `PublishPort=`
 */
export function databaseBehind(file: UnitFile, published: string): string | undefined {
  const image = optionValues(file, 'Container', 'Image').at(-1) ?? '';
  const repository = image.replace(/[:@][^/]*$/, '');
  if (webApplications.test(repository)) return undefined;
  const target = Number.parseInt(published.replace(/.*[:=]/, ''), 10);
  return databases.find(
    ([, images, ...ports]) => images.test(repository) || ports.includes(target),
  )?.[0];
}

/**
 * Whether a Compose file has chosen this unit's `PublicPorts=`. Its list then begins with an empty
 * line, which needs no restart. Up to 0.7.0, the ports of databases were listed there unasked.
 */
export function hasChosenPublicPorts({ options }: UnitFile): boolean {
  return options.some((o) => o.section === fleetSection && o.name === 'PublicPorts' && !o.value);
}
