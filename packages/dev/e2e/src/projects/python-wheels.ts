/**
 * The lab cannot reach PyPI, so this program packs the installed modules of Debian as wheels in
 * /opt/wheels. Its arguments are the names of the modules.
 */
export const makeWheels = `import importlib.metadata, pathlib, sys, zipfile
top = pathlib.Path('/usr/lib/python3/dist-packages')
needs = {
    'django': ['asgiref', 'sqlparse'],
    'gunicorn': ['packaging'],
    'flask': ['blinker', 'click', 'itsdangerous', 'jinja2', 'markupsafe', 'werkzeug'],
}
for name in sys.argv[1:]:
    found = importlib.metadata.distribution(name)
    stem = f'{name}-{found.version}'
    metadata = f'Metadata-Version: 2.1\\nName: {name}\\nVersion: {found.version}\\n'
    metadata += ''.join(f'Requires-Dist: {each}\\n' for each in needs.get(name, []))
    with zipfile.ZipFile(f'/opt/wheels/{stem}-py3-none-any.whl', 'w', strict_timestamps=False) as wheel:
        for file in (top / name).rglob('*'):
            if file.is_file() and file.suffix != '.pyc':
                wheel.write(file, file.relative_to(top))
        wheel.writestr(f'{stem}.dist-info/METADATA', metadata)
        wheel.writestr(f'{stem}.dist-info/WHEEL', 'Wheel-Version: 1.0\\nRoot-Is-Purelib: true\\nTag: py3-none-any\\n')
        wheel.writestr(f'{stem}.dist-info/entry_points.txt', found.read_text('entry_points.txt') or '')
        wheel.writestr(f'{stem}.dist-info/RECORD', '')
`;
