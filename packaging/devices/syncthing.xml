<!--
Folders for the Syncthing of one kinfs host. See kinfs-devices(7).

Stop Syncthing, copy the elements that you need into its config.xml, and replace the words in capitals.
You can also choose the same settings on Syncthing's page.

maxConflicts -1 keeps all conflict copies. caseSensitiveFS saves a search for names that differ only in case.
-->
<configuration>
    <!-- The phone reads and writes. Its folder has the type "Send & Receive". -->
    <device id="ID-OF-THE-PHONE" name="phone"/>
    <folder id="phone" path="/srv/shared/phone" type="sendreceive"
            fsWatcherEnabled="true" fsWatcherDelayS="1" rescanIntervalS="3600">
        <device id="ID-OF-THE-PHONE"/>
        <maxConflicts>-1</maxConflicts>
        <caseSensitiveFS>true</caseSensitiveFS>
    </folder>

    <!-- The reader cannot change these files, whichever type its folder has. -->
    <device id="ID-OF-THE-READER" name="reader"/>
    <folder id="music" path="/srv/shared/music" type="sendonly"
            fsWatcherEnabled="true" fsWatcherDelayS="1" rescanIntervalS="3600">
        <device id="ID-OF-THE-READER"/>
        <caseSensitiveFS>true</caseSensitiveFS>
    </folder>

    <!-- The untrusted device gets encrypted names and contents. Its folder has the type "Receive Encrypted". -->
    <device id="ID-OF-THE-UNTRUSTED-DEVICE" name="untrusted">
        <untrusted>true</untrusted>
    </device>
    <folder id="papers" path="/srv/shared/papers" type="sendonly"
            fsWatcherEnabled="true" fsWatcherDelayS="1" rescanIntervalS="3600">
        <device id="ID-OF-THE-UNTRUSTED-DEVICE">
            <encryptionPassword>A-LONG-PASSWORD</encryptionPassword>
        </device>
        <caseSensitiveFS>true</caseSensitiveFS>
    </folder>
</configuration>
