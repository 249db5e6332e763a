"""Reads pyproject.toml, a Pipfile and their lock files for build-python.sh.

requirements FILE FOLDER  writes requirements.txt and constraints.txt for pip into FOLDER
check-version             warns if the project asks for another Python than this one
scripts FOLDER PYTHON     writes the project's own commands into FOLDER
"""

import json
import os
import platform
import re
import sys
from pathlib import Path

EXPORT = 'Write a requirements.txt with "uv export --no-emit-project", "poetry export" or "pipenv requirements", and name it in muster.yaml.'


def read_text(name):
    return Path(name).read_text("utf-8-sig", "replace") if Path(name).is_file() else ""


def read_toml(name):
    if not Path(name).is_file():
        return {}
    # Python before 3.11 lacks this module, and can still build from requirements.txt.
    import tomllib

    try:
        return tomllib.loads(read_text(name))
    except tomllib.TOMLDecodeError as error:
        sys.exit(f"{name} is not valid TOML: {error}")


def lookup(table, path):
    for key in path.split("."):
        table = table.get(key, {})
    return table


def name_of(requirement):
    return re.sub(r"[-_.]+", "-", re.match(r"\s*([\w.-]*)", requirement)[1]).lower()


def numbers(version):
    return [int(part) for part in re.findall(r"\d+", re.match(r"[\d.]*", version)[0])]


def clauses(versions):
    """Turns a range of pip or Poetry, such as ^1.2, into pairs of an operator and a version."""
    for operator, version in re.findall(r"([<>=!~^]*)\s*(\d[\w.*+!-]*)", versions):
        if operator in ("^", "~"):
            parts = numbers(version)
            first = next((index for index, part in enumerate(parts) if part), len(parts) - 1)
            index = first if operator == "^" else min(1, len(parts) - 1)
            yield ">=", version
            yield "<", ".".join(map(str, [*parts[:index], parts[index] + 1]))
        else:
            yield ("==" if operator in ("", "=") else operator), version


def python_fits(versions):
    def fits(operator, version):
        wanted = numbers(version)
        own = list(sys.version_info[: len(wanted)])
        return {
            "==": own == wanted,
            "!=": own != wanted,
            ">=": own >= wanted,
            "<=": own <= wanted,
            ">": list(sys.version_info[:3]) > wanted,
            "<": own < wanted,
            "~=": own >= wanted and own[:-1] == wanted[:-1],
        }.get(operator, True)

    return any(all(fits(*pair) for pair in clauses(each)) for each in versions.split("||"))


def refuse_source(name):
    # pip would install a stranger's package of the same name from PyPI.
    sys.exit(f"The package {name} has a source of its own, which this build cannot follow. {EXPORT}")


def table_requirements(table):
    """Converts the dependencies of Poetry or of a Pipfile."""
    for name, value in table.items():
        for entry in value if isinstance(value, list) else [value]:
            entry = {"version": entry} if isinstance(entry, str) else entry
            if name == "python" or entry.get("optional") or not python_fits(entry.get("python", "")):
                continue
            if entry.keys() & {"git", "path", "url", "file", "source"} or entry.get("index", "pypi") != "pypi":
                refuse_source(name)
            extras = f"[{','.join(entry['extras'])}]" if entry.get("extras") else ""
            # pip has no alternatives, so the lock file has to choose among them.
            versions = "" if "||" in entry.get("version", "") else entry.get("version", "")
            markers = [f"({entry['markers']})"] if "markers" in entry else []
            markers += [f"sys_platform == '{entry['platform']}'"] if "platform" in entry else []
            markers += [f"sys_platform {entry['sys_platform']}"] if "sys_platform" in entry else []
            yield with_markers(name + extras + ",".join(map("".join, clauses(versions))), " and ".join(markers))


def with_markers(requirement, markers):
    return f"{requirement} ; {markers}" if markers else requirement


def read_requirements(file):
    settings = read_toml(file)
    indexes = [*lookup(settings, "tool.uv.index"), *lookup(settings, "tool.poetry.source"), *settings.get("source", [])]
    for url in (index.get("url", "") for index in indexes if not index.get("explicit")):
        is_pypi = re.match(r"$|https://pypi\.(python\.)?org/", url)
        if not is_pypi and not os.environ.keys() & {"PIP_INDEX_URL", "PIP_EXTRA_INDEX_URL"}:
            sys.exit(f"{file} names an index of its own. Give it to pip: musterctl env set my-app PIP_INDEX_URL")
    if file == "Pipfile":
        return list(table_requirements(settings.get("packages", {})))

    of_poetry = list(table_requirements(lookup(settings, "tool.poetry.dependencies")))
    requirements = lookup(settings, "project.dependencies") or of_poetry
    for name in set(map(name_of, lookup(settings, "tool.uv.sources"))) & set(map(name_of, requirements)):
        refuse_source(name)
    return requirements


def read_lock(file):
    """Returns the name of the lock file, if there is one, and its versions as constraints."""
    if file == "Pipfile" and Path("Pipfile.lock").is_file():
        packages = json.loads(read_text("Pipfile.lock")).get("default", {})
        return "Pipfile.lock", [name + entry.get("version", "") for name, entry in packages.items()]

    for lock in ("uv.lock", "poetry.lock"):
        if file != "Pipfile" and Path(lock).is_file():
            packages = [each for each in read_toml(lock).get("package", []) if "version" in each]
            names = [each["name"] for each in packages]
            return lock, [constraint(each, names.count(each["name"]) > 1) for each in packages]
    return None, []


def constraint(package, has_alternatives):
    """A lock file can have several versions of a package, each for other platforms."""
    markers = package.get("markers", "")
    markers = markers.get("main", "") if isinstance(markers, dict) else markers
    markers = markers or " or ".join(f"({each})" for each in package.get("resolution-markers", []))
    if has_alternatives and not markers:
        sys.exit(f"The lock file has several versions of {package['name']}. {EXPORT}")
    return with_markers(f"{package['name']}=={package['version']}", markers if has_alternatives else "")


def write_requirements(file, folder):
    requirements = read_requirements(file)
    lock, constraints = read_lock(file)
    unlocked = sorted(set(map(name_of, requirements)) - set(map(name_of, constraints)))
    if lock is None:
        print(f"Warning: {file} has no lock file, so the versions of the packages are not locked.")
    elif unlocked:
        print(f"Warning: {lock} is out of date, and does not lock {', '.join(unlocked)}.")
    Path(folder, "requirements.txt").write_text("".join(f"{line}\n" for line in requirements))
    Path(folder, "constraints.txt").write_text("".join(f"{line}\n" for line in constraints))


def check_version():
    # The patch level of a pin says what its author had installed, and not what the code needs.
    wishes = {
        name: "||".join(re.findall(r"^(?:c?python[-@]?)?(\d+\.\d+)", read_text(name), re.M))
        for name in (".python-version", "runtime.txt")
    }
    wishes["pyproject.toml"] = "".join(
        re.findall(r"""^(?:requires-)?python\s*=\s*["'](.*?)["']""", read_text("pyproject.toml"), re.M)[:1]
    )
    for name, versions in wishes.items():
        if not python_fits(versions):
            print(f"Warning: {name} asks for Python {versions}, but this machine has {platform.python_version()}, which is used.")


def write_scripts(folder, python):
    settings = read_toml("pyproject.toml")
    for name, target in {**lookup(settings, "tool.poetry.scripts"), **lookup(settings, "project.scripts")}.items():
        entry = re.fullmatch(r"([\w.]+):([\w.]+)", str(target))
        path = Path(folder, name)
        if entry and not path.exists():
            path.write_text(f"#!{python}\nimport sys, {entry[1]}\nsys.exit({entry[1]}.{entry[2]}())\n")
            path.chmod(0o755)


steps = {"requirements": write_requirements, "check-version": check_version, "scripts": write_scripts}
steps[sys.argv[1]](*sys.argv[2:])
