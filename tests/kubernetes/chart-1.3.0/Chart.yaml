apiVersion: v2
name: postoffice
description: Stores messages safely and delivers them to their targets
version: 1.3.0
appVersion: 1.3.0
