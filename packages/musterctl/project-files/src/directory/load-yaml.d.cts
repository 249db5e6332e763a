import type * as Yaml from 'yaml' with { 'resolution-mode': 'import' };

export function loadYaml(): typeof Yaml;
