"""The text of a release on GitHub: how to install it from each destination, and its section of the changelog."""
from channel import Release
from maven import coordinates
from pypi import simple_index


def install_line(release: Release, option: str, destination: str) -> str | None:
    names, version, is_default = release.names, release.version, destination == "default"
    match option:
        case "image":
            return f"docker run -p 127.0.0.1:9092:9092 {destination}/{names.image}:{version}"
        case "chart":
            return f"helm install kafka oci://{destination}/{names.charts}/dohle --version {version}"
        case "pypi":
            return f"pip install dohle=={version}" + ("" if is_default else f" --index-url {simple_index(destination)}")
        case "npm":
            # With the alias, programs import "dohle", as in the manual.
            return f"npm install --save-dev dohle@npm:{names.npm}@{version}" + ("" if is_default else f" --{names.npm.partition('/')[0]}:registry={destination}")
        case "maven" | "maven-central":
            return f"# For Maven or Gradle: {coordinates(release)}" + (f" from {destination}" if option == "maven" else "")
        case "go":
            return f"go get {names.go_module}@v{version}"
    return None


def install_lines(release: Release, destinations: dict[str, str]) -> list[str]:
    return [line for option, destination in destinations.items() if (line := install_line(release, option, destination))]


def release_notes(release: Release, destinations: dict[str, str]) -> str:
    lines = "".join(f"{line}\n" for line in install_lines(release, destinations))
    return (f"```sh\n{lines}```\n\n" if lines else "") + release.names.notes
