"""Sets Debian's Syncthing up so that it reaches only the given addresses."""
OFF = ("globalAnnounceEnabled", "localAnnounceEnabled", "relaysEnabled", "natEnabled", "crashReportingEnabled")


def syncthing_config(folder, own_address, addresses):
    """`addresses` has HOST:PORT by the id of each device."""
    members = "".join(f'<device id="{device}"/>' for device in addresses)
    devices = "".join(f'<device id="{device}"><address>tcp://{at}</address></device>'
                      for device, at in addresses.items())
    switches = "".join(f"<{name}>false</{name}>" for name in OFF)
    return (f'<configuration version="36"><gui enabled="false"/>{devices}'
            f'<folder id="share" path="{folder}" fsWatcherEnabled="true" fsWatcherDelayS="1" rescanIntervalS="3600">'
            f'{members}<maxConflicts>10</maxConflicts></folder><options>'
            f'<reconnectionIntervalS>5</reconnectionIntervalS><listenAddress>tcp://{own_address}</listenAddress>'
            f'<urAccepted>-1</urAccepted><setLowPriority>false</setLowPriority>{switches}</options></configuration>')
